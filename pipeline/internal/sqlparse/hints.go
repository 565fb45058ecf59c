package sqlparse

import (
	"github.com/alecthomas/participle/v2/lexer"

	"github.com/clinkctl/clinkctl/internal/manual"
)

// withHint adds to a syntax error the fix, if any, that hint suggests for the offending token.
func withHint(err *Error, tokens []lexer.Token, hint func(previous, t lexer.Token) string) *Error {
	var previous lexer.Token
	for _, t := range tokens {
		if t.Pos == err.Pos {
			if fix := hint(previous, t); fix != "" {
				return Errorf(err.Pos, "unexpected %q; %s", t.Value, fix)
			}
		}
		previous = t
	}
	return err
}

func expressionHint(previous, t lexer.Token) string {
	const useDuckDB = " only in a .sql job file, where DuckDB runs the query; see " + manual.SQL
	switch {
	case previous.Value == "" && isAny(t, "where", "select"), t.Value == ";":
		return "remove it"
	case t.Value == "-" && is(previous, "Number") && len(previous.Value) == 4 && adjacent(previous, t):
		return "put a date in single quotes, as in '2026-01-31'"
	case t.Value == "(" && is(previous, "Word"):
		return "functions work" + useDuckDB
	case isAny(t, "+", "-", "*", "/", "%") && (is(previous, "Word") || is(previous, "Quoted") || is(previous, "Number") || previous.Value == ")"):
		return "arithmetic works" + useDuckDB
	case isAny(t, "ilike", "case", "distinct"):
		return "it works" + useDuckDB
	case t.Value == "&":
		return "write AND"
	case t.Value == "|":
		return "write OR to combine conditions; concatenation works" + useDuckDB
	}
	return ""
}

func statementHint(_, t lexer.Token) string {
	switch {
	case t.Value == ".":
		return "use a name without dots; a table's qualified name goes in its options, as in table='shop.orders'"
	case isAny(t, "partitioned"):
		return "use the option partition_by='...'"
	case isAny(t, "overwrite"):
		return "write INSERT INTO, and use mode='replace' for a table or --overwrite for a key's files"
	}
	return ""
}
