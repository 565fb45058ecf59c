package sqlparse

import (
	"cmp"
	"strings"

	"github.com/alecthomas/participle/v2/lexer"
)

type orRule struct {
	Terms []*andRule `parser:"@@ ('OR' @@)*"`
}

type andRule struct {
	Terms []*predicateRule `parser:"@@ ('AND' @@)*"`
}

type predicateRule struct {
	Nots    []string       `parser:"@'NOT'*"`
	Left    *operandRule   `parser:"@@"`
	Compare string         `parser:"( @('=' | '==' | '<>' | '!=' | '<=' | '>=' | '<' | '>')"`
	Right   *operandRule   `parser:"  @@"`
	Is      []string       `parser:"| 'IS' @'NOT'? @'NULL'"`
	Negated bool           `parser:"| (?= 'NOT'? ('IN' | 'BETWEEN' | 'LIKE')) @'NOT'?"`
	In      []*operandRule `parser:"  ( 'IN' '(' @@ (',' @@)* ')'"`
	Between []*operandRule `parser:"  | 'BETWEEN' @@ 'AND' @@"`
	Like    *operandRule   `parser:"  | 'LIKE' @@"`
	Escape  string         `parser:"    ('ESCAPE' @String)? ) )?"`
}

type operandRule struct {
	Pos     Pos
	Number  string      `parser:"( @(Number | ('-' | '+') Number)"`
	String  string      `parser:"| @(String | Variable)"`
	Keyword string      `parser:"| @('TRUE' | 'FALSE' | 'NULL')"`
	Group   *orRule     `parser:"| '(' @@ ')'"`
	Cast    string      `parser:"| @('CAST' | 'TRY_CAST')"`
	Value   *orRule     `parser:"  '(' @@"`
	As      *typeRule   `parser:"  'AS' @@ ')'"`
	Type    *typeRule   `parser:"| (?= Word (String | Variable | 'WITH' | 'WITHOUT')) (?! 'INTERVAL') @@"`
	Typed   string      `parser:"  @(String | Variable)"`
	Path    []string    `parser:"| @(Word | Quoted) ('.' @(Word | Quoted | Reserved))? )"`
	Casts   []*typeRule `parser:"('::' @@)*"`
}

type itemRule struct {
	Pos      Pos
	Table    string  `parser:"  '*' | (?= (Word | Quoted) '.' '*') @(Word | Quoted) '.' '*'"`
	Value    *orRule `parser:"| @@"`
	Alias    string  `parser:"  ('AS' @(Word | Quoted | Reserved) | @(Word | Quoted))?"`
	Required bool    `parser:"  @('NOT' 'NULL')?"`
}

type itemsRule struct {
	Items []*itemRule `parser:"@@ (',' @@)*"`
}

var (
	filters     = memo[orRule]{rule: grammar[orRule]()}
	selectLists = memo[itemsRule]{rule: grammar[itemsRule]()}
)

func parse[G any](text string, rule func([]lexer.Token) (*G, *Error)) (*G, *Error) {
	tokens, err := lex(text)
	if err != nil {
		return nil, err
	}
	return rule(tokens)
}

// ParseExpr parses an expression without qualified names. It returns nil for "".
func ParseExpr(text string) (*Expr, *Error) {
	if text == "" {
		return nil, nil
	}
	r, err := filters.parse(text)
	if err != nil {
		return nil, err
	}
	var b builder
	e := b.or(r)
	e.Walk(b.rejectQualifier)
	return e, cmp.Or(b.errs...)
}

// ParseItems parses a select list without qualified names. It returns nil for "".
func ParseItems(text string) ([]Item, *Error) {
	if text == "" {
		return nil, nil
	}
	r, err := selectLists.parse(text)
	if err != nil {
		return nil, err
	}
	var b builder
	items := b.items(r)
	for _, item := range items {
		item.Expr.Walk(b.rejectQualifier)
	}
	return items, cmp.Or(b.errs...)
}

// builder converts grammar rules to syntax trees and collects errors.
type builder struct{ errs []*Error }

func (b *builder) ok(err *Error) bool {
	if err != nil {
		b.errs = append(b.errs, err)
	}
	return err == nil
}

// rejectQualifier is for expressions outside a query. There is no table for a qualifier to name, and
// the canonical text would drop it.
func (b *builder) rejectQualifier(e *Expr) {
	switch {
	case e.Table == "":
	case e.Op == Star:
		b.ok(Errorf(e.Pos, "%.80s.*: struct fields and table qualifiers are not supported here; use * or list top-level columns", e.Table))
	default:
		b.ok(Errorf(e.Pos, "%.80s.%.80s: struct fields and table qualifiers are not supported here; "+
			"use a top-level column, in double quotes if its name contains a dot", e.Table, e.Text))
	}
}

func (b *builder) items(r *itemsRule) (items []Item) {
	for _, item := range r.Items {
		e := &Expr{Pos: item.Pos, Op: Star, Table: unquote(item.Table)}
		if item.Value != nil {
			e = b.or(item.Value)
		}
		items = append(items, Item{e, unquote(item.Alias), item.Required})
	}
	return items
}

func (b *builder) or(r *orRule) *Expr {
	return chain(Or, r.Terms, func(r *andRule) *Expr { return chain(And, r.Terms, b.predicate) })
}

func chain[R any](op Op, terms []R, build func(R) *Expr) *Expr {
	var args []*Expr
	for _, term := range terms {
		args = append(args, build(term))
	}
	if len(args) == 1 {
		return args[0]
	}
	return apply(op, args...)
}

func apply(op Op, args ...*Expr) *Expr { return &Expr{Pos: args[0].Pos, Op: op, Args: args} }

func (b *builder) predicate(r *predicateRule) *Expr {
	e := b.operand(r.Left)
	with := func(op Op, operands ...*operandRule) {
		e = apply(op, e)
		for _, o := range operands {
			e.Args = append(e.Args, b.operand(o))
		}
	}
	switch {
	case r.Right != nil:
		with(cmp.Or(map[string]Op{"==": "=", "!=": "<>"}[r.Compare], Op(r.Compare)), r.Right)
	case r.Is != nil:
		with(IsNull)
	case r.In != nil:
		with(In, r.In...)
	case r.Between != nil:
		with(Between, r.Between...)
	case r.Like != nil:
		with(Like, r.Like)
		e.Text = unquote(r.Escape)
	}
	if r.Negated || len(r.Is) == 2 {
		with(Not)
	}
	if len(r.Nots) > maxDepth {
		b.ok(tooDeep(e.Pos))
		return e
	}
	for range r.Nots {
		with(Not)
	}
	return e
}

func (b *builder) operand(r *operandRule) *Expr {
	e := &Expr{Pos: r.Pos}
	cast := func(op Op, to *typeRule) {
		t, err := to.resolve()
		b.ok(err)
		e = &Expr{Pos: r.Pos, Op: op, Args: []*Expr{e}, Type: t}
	}
	switch {
	case r.Number != "":
		e.Op, e.Text = Number, strings.ReplaceAll(strings.TrimPrefix(r.Number, "+"), "_", "")
	case r.String != "":
		e.Op, e.Text = String, unquote(r.String)
	case strings.EqualFold(r.Keyword, "null"):
		e.Op = Null
	case r.Keyword != "":
		e.Op, e.Text = Bool, strings.ToLower(r.Keyword)
	case r.Group != nil:
		e = b.or(r.Group)
	case r.Value != nil:
		e = b.or(r.Value)
		cast(Op(strings.ToUpper(r.Cast)), r.As)
	case r.Type != nil:
		e.Op, e.Text = String, unquote(r.Typed)
		cast(Cast, r.Type)
	case len(r.Path) == 2:
		e.Op, e.Table, e.Text = Column, unquote(r.Path[0]), unquote(r.Path[1])
	default:
		e.Op, e.Text = Column, unquote(r.Path[0])
	}
	if len(r.Casts) > maxDepth {
		b.ok(tooDeep(r.Pos))
		return e
	}
	for _, to := range r.Casts {
		cast(Cast, to)
	}
	return e
}
