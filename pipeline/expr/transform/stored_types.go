package transform

import (
	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// StoredTypes has the type in which a table stores each column that is exported as text or JSON, for its
// server to parse. A check reads such a column in that type. Kind 0 stands for a number without a limit on
// its digits.
type StoredTypes map[string]columnar.Type

// exactNumber reads text as an unknownNumber. Unlike a cast, it never rounds. It has no syntax.
const exactNumber sqlparse.Op = "exact number"

// apply makes an aggregate read columns in their stored types.
func (types StoredTypes) apply(call sqlparse.Aggregate, columns []columnar.Column) sqlparse.Aggregate {
	if len(types) > 0 {
		call.Argument = types.convert(call.Argument, columns, call.Function == sqlparse.Count)
		call.Filter = types.convert(call.Filter, columns, false)
	}
	return call
}

// convert returns e, which may be nil, with casts around its columns. If only the presence of a value
// matters, it is not parsed, because the server may accept more spellings than a cast does.
func (types StoredTypes) convert(e *sqlparse.Expr, columns []columnar.Column, onlyPresence bool) *sqlparse.Expr {
	if e == nil {
		return nil
	}
	if e.Op != sqlparse.Column {
		for i, arg := range e.Args {
			e.Args[i] = types.convert(arg, columns, e.Op == sqlparse.IsNull)
		}
		return e
	}

	at := sqlparse.Lookup(Names(columns), e.Text)
	if at < 0 {
		return e
	}
	t, isStored := types[columns[at].Name]
	if !isStored {
		return e
	}

	call := func(function, literal string) {
		args := []*sqlparse.Expr{e, {Pos: e.Pos, Op: sqlparse.String, Text: literal}}
		e = &sqlparse.Expr{Pos: e.Pos, Op: sqlparse.Call, Text: function, Args: args}
	}
	if columns[at].Type.Kind == columnar.JSON {
		call("json_extract_string", "$")
	}
	if t.Kind == columnar.String {
		return e
	}

	call("nullif", "") // an empty string is no value of any other type
	switch {
	case onlyPresence:
		return e
	case t.Kind == 0:
		return &sqlparse.Expr{Pos: e.Pos, Op: exactNumber, Args: []*sqlparse.Expr{e}}
	}
	return &sqlparse.Expr{Pos: e.Pos, Op: sqlparse.Cast, Args: []*sqlparse.Expr{e}, Type: t}
}
