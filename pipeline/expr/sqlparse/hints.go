package sqlparse

import (
	"slices"
	"strings"

	"github.com/alecthomas/participle/v2/lexer"

	"github.com/clinkctl/clinkctl/internal/message/manual"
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

// unsupportedStatement names a statement that a job cannot have, or returns nil.
func unsupportedStatement(tokens []lexer.Token) *Error {
	words := []string{strings.ToUpper(tokens[0].Value)}
	for _, t := range tokens[1:] {
		if !slices.Contains(strings.Fields("ALTER CREATE DROP MATERIALIZED OR REPLACE TEMP TEMPORARY"), words[len(words)-1]) || !is(t, "Word") && !is(t, "Reserved") {
			break
		}
		words = append(words, strings.ToUpper(t.Value))
	}
	name, fix := strings.Join(words, " "), "a job consists of CREATE TABLE, INSERT INTO ... SELECT and SET"
	switch {
	case name == "INSERT", name == "SET", name == "CREATE TABLE", name == "CREATE TEMPORARY TABLE":
		return nil
	case !is(tokens[0], "Word") && !is(tokens[0], "Reserved"): // a string may hold a password
		return Errorf(tokens[0].Pos, "unsupported statement; %s", fix)
	case strings.HasPrefix(name, "CREATE") && strings.HasSuffix(name, "VIEW"):
		fix = "put its query in the INSERT, as in INSERT INTO t WITH v AS (SELECT ...) SELECT ..."
	case name == "CREATE OR REPLACE TABLE":
		fix = "write CREATE TABLE, and use mode='replace' for a table or --overwrite for a key's files"
	case name == "SELECT", name == "WITH":
		fix = "give the rows a destination, as in CREATE TABLE t WITH (connector='parquet', path='out/') AS SELECT ..."
	case name == "MERGE", name == "UPDATE", name == "UPSERT":
		fix = "write INSERT INTO, and give the table mode='upsert' and a PRIMARY KEY"
	}
	return Errorf(tokens[0].Pos, "unsupported statement %.80s; %s", name, fix)
}

func statementHint(previous, t lexer.Token) string {
	switch {
	case isAny(t, "as") && (is(previous, "Word") || is(previous, "Quoted")):
		return "computed columns are not supported; put the expression in the SELECT"
	case isAny(t, "like"):
		return "CREATE TABLE ... LIKE is not supported; leave out the columns, so that they are derived"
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
	case previous.Value == "-" && t.Value == ">":
		return "write a struct's field as a.b, and a value in JSON as a ->> '$.b.c'; -> works" + OnlyInDuckDB
	case t.Value == "&":
		return "write AND"
	case previous.Value == "|":
		return "write OR to combine conditions, or || to join text"
	case isAny(t, "=", "<", ">", "<=", ">=", "<>", "!=", "=="):
		return "combine comparisons with AND or OR"
	}
	return ""
}
