package sqlparse

import (
	"cmp"
	"slices"
	"strings"

	"github.com/alecthomas/participle/v2/lexer"

	"github.com/clinkctl/clinkctl/internal/names/template"
)

// Query is the unparsed query of an INSERT.
type Query struct {
	tokens []lexer.Token // including the one that ends the statement
}

// ParseQuery reads the result of Query.String.
func ParseQuery(text string) (Query, *Error) {
	tokens, err := lex(text)
	return Query{tokens}, err
}

func (q Query) body() []lexer.Token { return q.tokens[:len(q.tokens)-1] }

// Pos returns the position of the token with the given index.
func (q Query) Pos(token int) Pos { return q.tokens[min(token, len(q.tokens)-1)].Pos }

// TokenError is a problem at a token of a Query.
type TokenError struct {
	Token int
	Text  string
}

func (e *TokenError) Error() string { return e.Text }

// checkParentheses ensures that the query can be embedded as a subquery.
func (q Query) checkParentheses() *Error {
	var open []Pos
	for _, t := range q.body() {
		switch {
		case t.Value == "(":
			open = append(open, t.Pos)
		case t.Value == ")" && len(open) == 0:
			return Errorf(t.Pos, `unexpected ")"`)
		case t.Value == ")":
			open = open[:len(open)-1]
		}
	}
	if len(open) > 0 {
		return Errorf(open[0], "( is never closed")
	}
	return nil
}

// Normalized returns the same text for queries that differ only in spacing, comments, the case of
// words and the spelling of <>. Its digest is stored, so it must never change.
func (q Query) Normalized() string {
	var words []string
	for _, t := range q.body() {
		switch {
		case is(t, "Word") || is(t, "Reserved"):
			words = append(words, strings.ToLower(t.Value))
		case t.Value == "!=":
			words = append(words, "<>")
		default:
			words = append(words, t.Value)
		}
	}
	return strings.Join(words, " ")
}

// Names reports whether a name appears anywhere.
func (q Query) Names(name string) bool {
	return slices.ContainsFunc(q.body(), func(t lexer.Token) bool { return !is(t, "String") && strings.EqualFold(unquote(t.Value), name) })
}

// Compares reports whether a column, which may be qualified, is an operand of a comparison.
func (q Query) Compares(column string) bool {
	operators := []string{"=", "==", "<>", "!=", "<", "<=", ">", ">=", "between"}
	for i, t := range q.body() {
		if is(t, "String") || !strings.EqualFold(unquote(t.Value), column) {
			continue
		}
		before := max(i-1, 0)
		if q.tokens[before].Value == "." {
			before = max(i-3, 0)
		}
		if isAny(q.tokens[before], operators...) || isAny(q.tokens[i+1], append(operators, "in", "not")...) {
			return true
		}
	}
	return false
}

// OrderedComparisons returns the conditions in which a column, which may be qualified, is ordered against
// string literals. other reports whether it is also ordered against anything else.
func (q Query) OrderedComparisons(column string) (conditions []string, other bool) {
	at := func(i int) lexer.Token { return q.tokens[max(0, min(i, len(q.tokens)-1))] }
	ordered := func(i int) bool { return isAny(at(i), "<", "<=", ">", ">=") }
	literal := func(i int) bool {
		return (is(at(i), "String") || is(at(i), "Variable")) && !isAny(at(i-1), "|", "date", "timestamp", "timestamptz", "time") && !isAny(at(i+1), "|", "::")
	}
	name := QuoteName(column)
	for i, t := range q.body() {
		if is(t, "String") || !strings.EqualFold(unquote(t.Value), column) {
			continue
		}
		before, after := i-1, i+1
		if at(before).Value == "." {
			before -= 2
		}
		if isAny(at(after), "not") {
			after++
		}
		between := isAny(at(after), "between")
		switch {
		case ordered(after) && literal(after+1):
			conditions = append(conditions, name+" "+at(after).Value+" "+at(after+1).Value)
		case ordered(before) && literal(before-1) && !isAny(at(after), "::", "|"):
			conditions = append(conditions, at(before-1).Value+" "+at(before).Value+" "+name)
		case between && literal(after+1) && literal(after+3):
			conditions = append(conditions, name+" BETWEEN "+at(after+1).Value+" AND "+at(after+3).Value)
		case between, ordered(after), ordered(before):
			other = true
		}
	}
	return conditions, other
}

// Filter returns the WHERE condition of a query with a single SELECT, or "". It drops the qualifiers that
// isColumn does not accept, which name the table.
func (q Query) Filter(isColumn func(name string) bool) string {
	var kept []lexer.Token
	selects := 0
	depth := 0
	inFilter := false
	for i, t := range q.body() {
		switch {
		case isAny(t, "select"):
			selects++
		case t.Value == "(":
			depth++
		case t.Value == ")":
			depth--
		case depth == 0 && isAny(t, "where", "group", "having", "window", "qualify", "order", "limit", "offset"):
			inFilter = isAny(t, "where")
			continue
		}
		if t.Value == "." && len(kept) > 0 && inFilter && !isColumn(unquote(q.tokens[i-1].Value)) {
			kept = kept[:len(kept)-1]
		} else if inFilter {
			kept = append(kept, t)
		}
	}
	if selects != 1 {
		return ""
	}
	return Query{append(kept, q.tokens[len(q.tokens)-1])}.String()
}

// MakesText reports whether the query may convert a value to text.
func (q Query) MakesText() bool {
	return slices.ContainsFunc(q.body(), func(t lexer.Token) bool { return isAny(t, "|", "varchar", "text", "string") }) ||
		q.Calls(func(name string) bool {
			return slices.Contains([]string{"concat", "concat_ws", "format", "string_agg"}, name)
		})
}

// MayRead reports whether a name appears where a table can.
func (q Query) MayRead(table string) bool {
	for i, t := range q.body()[1:] {
		if !is(t, "String") && strings.EqualFold(unquote(t.Value), table) && isAny(q.tokens[i], "from", "join", ",", "(", "pivot", "unpivot") {
			return true
		}
	}
	return false
}

// Calls reports whether the query calls a function, given in lower case, for which wanted is true.
func (q Query) Calls(wanted func(function string) bool) bool {
	for i, t := range q.body() {
		if !is(t, "String") && q.tokens[i+1].Value == "(" && wanted(strings.ToLower(unquote(t.Value))) {
			return true
		}
	}
	return false
}

// String returns the query on one line, without comments. It is part of plan digests.
func (q Query) String() string {
	text, _ := q.Bind(nil)
	return text
}

// Bind is like String, but unless vars is nil it replaces variables with quoted values. It also
// returns the offset of each token.
func (q Query) Bind(vars map[string]string) (_ string, offsets []int) {
	var out strings.Builder
	value := func(name string) string { return vars[name] }
	for i, t := range q.body() {
		if i > 0 && (!adjacent(q.tokens[i-1], t) || is(t, "Variable") || t.Type == q.tokens[i-1].Type && is(t, "Quoted")) {
			out.WriteByte(' ')
		}
		text := t.Value
		switch {
		case is(t, "Quoted"):
			text = QuoteName(unquote(text))
		case vars == nil || !is(t, "String") && !is(t, "Variable"):
		case i > 0 && isAny(q.tokens[i-1], "like", "ilike") && !isAny(q.tokens[i+1], "|", "::") && strings.Contains(text, "{"):
			given := ""
			if isAny(q.tokens[i+1], "escape") {
				given = unquote(q.tokens[i+2].Value)
			}
			pattern, escape := ExpandPattern(unquote(text), given, value)
			text = oneLineString(pattern)
			if given == "" {
				text += " ESCAPE " + QuoteString(escape)
			}
		default:
			text = oneLineString(template.ExpandSQL(unquote(text), value))
		}
		offsets = append(offsets, out.Len())
		out.WriteString(text)
	}
	return out.String(), offsets
}

// Select is a query that the pipeline can evaluate.
type Select struct {
	Items  []Item
	From   Name
	Alias  string
	Where  *Expr
	Errors []*Error // such as unknown types
	// Computes is set if the query has more than columns, literals, casts and simple conditions.
	Computes bool
	// Now is a call of now() in the query, or nil. Items and Where have its replacement; see runStart.
	Now *Expr
}

type selectRule struct {
	Items *itemsRule `parser:"'SELECT' @@"`
	From  *nameRule  `parser:"'FROM' @@"`
	Alias string     `parser:"('AS' @(Word | Quoted) | @(Word | Quoted))?"`
	Where *orRule    `parser:"('WHERE' @@)?"`
}

// Unqualify removes the name or alias of the table from its columns. As in DuckDB, a column of the table
// takes precedence over a field of a struct with the table's name. columns is empty if they are unknown.
func (s *Select) Unqualify(columns []string) {
	table := cmp.Or(s.Alias, s.From.Text)
	visit := func(e *Expr) {
		switch {
		case e.Op == Star && strings.EqualFold(e.Text, table):
			e.Text = ""
		case e.Op != Field || e.Args[0].Op != Column || !strings.EqualFold(e.Args[0].Text, table):
		case Lookup(columns, e.Text) >= 0 || Lookup(columns, table) < 0:
			e.Op, e.Args = Column, nil
		}
	}
	s.Where.Walk(visit)
	for _, item := range s.Items {
		item.Expr.Walk(visit)
	}
}

var parseSelect = grammar[selectRule]()

// Simple parses the query as a Select. If it is not one, the error tells where it departs.
func (q Query) Simple() (*Select, *Error) {
	r, err := parseSelect(q.tokens)
	if err != nil {
		return nil, err
	}
	var b builder
	s := &Select{Items: b.items(r.Items), From: names(r.From)[0], Alias: unquote(r.Alias)}
	if r.Where != nil {
		s.Where = b.or(r.Where)
	}
	for _, item := range s.Items {
		if item.Required {
			b.ok(Errorf(item.Expr.Pos, "NOT NULL belongs in CREATE TABLE; to test for NULL, write IS NOT NULL"))
		}
	}
	s.Errors = b.errs
	s.Computes = b.computes
	s.Now = b.now
	return s, nil
}
