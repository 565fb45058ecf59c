package sqlparse

import (
	"cmp"
	"slices"
	"strings"

	"github.com/alecthomas/participle/v2/lexer"
)

// The aggregate functions.
const (
	Count = "count"
	Sum   = "sum"
	Min   = "min"
	Max   = "max"
	Avg   = "avg"
)

// PreviousCount is the name under which a check reads the row count of the job's previous export.
const PreviousCount = "previous_count"

// Check is a condition on aggregates of rows.
type Check struct {
	// Condition reads each aggregate as a column whose name is the aggregate's text. Its only other
	// column is PreviousCount.
	Condition    *Expr
	Aggregates   []Aggregate // in the order of their first uses
	UsesPrevious bool
}

// Aggregate is a call of an aggregate function.
type Aggregate struct {
	Pos      Pos
	Function string
	Argument *Expr // nil in count(*)
	Filter   *Expr // nil without FILTER

	text string
}

// String returns the canonical text, as it was when the aggregate was parsed.
func (a Aggregate) String() string { return a.text }

// ParseCheck parses a check. The grammar of expressions has no aggregates, because a query that has
// one belongs to DuckDB. They are therefore parsed first, and each is replaced by a name.
func ParseCheck(text string) (Check, *Error) {
	tokens, err := lex(text)
	if err != nil {
		return Check{}, err
	}
	if at := slices.IndexFunc(tokens, func(t lexer.Token) bool { return isAny(t, "select") }); at >= 0 {
		return Check{}, Errorf(tokens[at].Pos, "a check is a condition and cannot have a query; write one such as count(*) > 0")
	}

	var check Check
	var outer []lexer.Token
	for len(tokens) > 0 {
		if !startsAggregate(tokens) {
			outer = append(outer, tokens[0])
			tokens = tokens[1:]
			continue
		}

		var a Aggregate
		a, tokens, err = cutAggregate(tokens)
		if err != nil {
			return Check{}, err
		}
		if !slices.ContainsFunc(check.Aggregates, func(o Aggregate) bool { return o.text == a.text }) {
			check.Aggregates = append(check.Aggregates, a)
		}
		outer = append(outer, lexer.Token{Type: definition().Symbols()["Quoted"], Value: QuoteName(a.text), Pos: a.Pos})
	}

	check.Condition, err = parseTokens(outer)
	if err != nil {
		return Check{}, err
	}

	check.Condition.Walk(func(e *Expr) {
		switch {
		case e.Op != Column || slices.ContainsFunc(check.Aggregates, func(a Aggregate) bool { return a.text == e.Text }):
		case strings.EqualFold(e.Text, PreviousCount):
			check.UsesPrevious = true
		default:
			err = cmp.Or(err, Errorf(e.Pos, "%.80s is not inside count, sum, min, max or avg; to test every row, write count(*) FILTER (WHERE <what is wrong>) = 0", e))
		}
	})
	if err == nil && len(check.Aggregates) == 0 {
		err = Errorf(check.Condition.Pos, "the check has no aggregate; use count, sum, min, max or avg")
	}
	return check, err
}

func startsAggregate(tokens []lexer.Token) bool {
	return len(tokens) > 1 && isAny(tokens[0], Count, Sum, Min, Max, Avg) && tokens[1].Value == "("
}

// cutAggregate parses the aggregate that tokens start with, and returns the tokens after it.
func cutAggregate(tokens []lexer.Token) (a Aggregate, rest []lexer.Token, err *Error) {
	a = Aggregate{Pos: tokens[0].Pos, Function: strings.ToLower(tokens[0].Value)}
	argument, rest, err := cutGroup(tokens[1:])
	if err != nil {
		return a, nil, err
	}

	isStar := len(argument) == 2 && argument[0].Value == "*"
	switch {
	case isAny(argument[0], "distinct"):
		err = Errorf(argument[0].Pos, "a check cannot count distinct values; to refuse duplicates in a table, give it a key, as --primary-key does for a new one")
	case isStar && a.Function == Count:
		a.text = "count(*)"
	case isStar || len(argument) == 1:
		err = Errorf(a.Pos, "%s needs a column or an expression, as in %[1]s(amount)", a.Function)
	default:
		a.Argument, err = parseRowExpr(argument)
		a.text = a.Function + "(" + a.Argument.String() + ")"
	}
	if err != nil || !isAny(rest[0], "filter") {
		return a, rest, err
	}

	if rest[1].Value != "(" || !isAny(rest[2], "where") {
		return a, nil, Errorf(rest[0].Pos, "write the filter as FILTER (WHERE condition)")
	}
	filter, rest, err := cutGroup(rest[1:])
	if err != nil {
		return a, nil, err
	}
	a.Filter, err = parseRowExpr(filter[1:])
	a.text += " FILTER (WHERE " + a.Filter.String() + ")"
	return a, rest, err
}

// cutGroup takes tokens that start with an opening parenthesis. It returns the following ones up to and
// including the parenthesis that closes it, and the rest.
func cutGroup(tokens []lexer.Token) (group, rest []lexer.Token, _ *Error) {
	depth := 0
	for i, t := range tokens {
		switch t.Value {
		case "(":
			depth++
		case ")":
			depth--
		}
		if depth == 0 {
			return tokens[1 : i+1], tokens[i+1:], nil
		}
	}
	return nil, nil, Errorf(tokens[0].Pos, "( is never closed")
}

// parseRowExpr parses the argument or the filter of an aggregate.
func parseRowExpr(tokens []lexer.Token) (*Expr, *Error) {
	for i := range tokens {
		if startsAggregate(tokens[i:]) {
			return nil, Errorf(tokens[i].Pos, "an aggregate cannot contain another")
		}
	}
	return parseTokens(tokens)
}

// parseTokens parses an expression. The last token stands for its end.
func parseTokens(tokens []lexer.Token) (*Expr, *Error) {
	r, err := filters.rule(tokens)
	if err != nil {
		return nil, withHint(err, tokens, expressionHint)
	}
	var b builder
	e := b.or(r)
	return e, cmp.Or(b.errs...)
}

// RowExprs returns the arguments and filters of the check's aggregates.
func (c Check) RowExprs() (all []*Expr) {
	for _, a := range c.Aggregates {
		all = append(all, a.Argument, a.Filter)
	}
	return slices.DeleteFunc(all, func(e *Expr) bool { return e == nil })
}

// Columns returns the names of the columns that the aggregates read, as they are written.
func (c Check) Columns() (names []string) {
	for _, root := range c.RowExprs() {
		root.Walk(func(e *Expr) {
			if e.Op == Column && !slices.Contains(names, e.Text) {
				names = append(names, e.Text)
			}
		})
	}
	return names
}
