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

// OnlyInDuckDB completes a message about something that the pipeline cannot evaluate.
const OnlyInDuckDB = " only in a .sql job file, where DuckDB runs the query; see " + manual.SQL

func expressionHint(previous, t lexer.Token) string {
	switch {
	case previous.Value == "" && isAny(t, "where", "select"), t.Value == ";":
		return "remove it"
	case IsVolatile(t.Value):
		return VolatileHint
	case isAny(t, "distinct", "select", "over", "group", "order", "limit"), t.Value == "*" && previous.Value == "(":
		return "an expression sees one row; grouping, sorting and subqueries work" + OnlyInDuckDB
	case t.Value == "&":
		return "write AND"
	case previous.Value == "|":
		return "write OR to combine conditions, or || to join text"
	case isAny(t, "=", "<", ">", "<=", ">=", "<>", "!=", "=="):
		return "combine comparisons with AND or OR"
	}
	return ""
}
