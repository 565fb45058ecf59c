package sqlparse

import (
	"cmp"
	"slices"
	"strings"
)

// maxOperators limits the binary operators in one chain, which is as deep as it is long.
const maxOperators = 1000

// builder converts grammar rules to syntax trees and collects errors.
type builder struct {
	errs     []*Error
	computes bool  // see Select.Computes
	now      *Expr // see Select.Now
}

func (b *builder) ok(err *Error) bool {
	if err != nil {
		b.errs = append(b.errs, err)
	}
	return err == nil
}

func (b *builder) items(r *itemsRule) (items []Item) {
	for _, item := range r.Items {
		if item.Star != nil {
			items = append(items, Item{Expr: b.star(item.Pos, item.Star)})
		} else {
			items = append(items, Item{b.or(item.Value), unquote(item.Alias), item.Required})
		}
	}
	return items
}

func (b *builder) star(at Pos, r *starRule) *Expr {
	e := &Expr{Pos: at, Op: Star, Text: unquote(r.Qualifier), Exclude: names(r.Exclude...)}
	for _, item := range r.Replace {
		e.Replace = append(e.Replace, Item{Expr: b.or(item.Value), Name: unquote(item.Name)})
	}
	b.computes = b.computes || len(e.Exclude)+len(e.Replace) > 0
	return e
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

var isTests = map[string]Op{"null": IsNull, "unknown": IsNull, "true": IsTrue, "false": IsFalse}

func (b *builder) predicate(r *predicateRule) *Expr {
	e := b.value(r.Left)
	left := e
	with := func(op Op, operands ...*valueRule) {
		e = apply(op, e)
		for _, o := range operands {
			e.Args = append(e.Args, b.value(o))
		}
	}
	switch {
	case r.Right != nil:
		with(cmp.Or(map[string]Op{"==": "=", "!=": "<>"}[r.Compare], Op(r.Compare)), r.Right)
	case r.In != nil:
		with(In, r.In...)
	case r.Between != nil:
		with(Between, r.Between...)
	case r.Pattern != nil:
		with(Op(strings.ToUpper(r.Like)), r.Pattern)
		e.Text, b.computes = unquote(r.Escape), b.computes || e.Op == ILike
	}
	if r.Negated {
		with(Not)
	}
	if is := r.Is; is != nil {
		b.computes = b.computes || e != left || !strings.EqualFold(is.Value, "null")
		if is.Distinct != nil {
			with(Distinct, is.Distinct)
		} else {
			with(isTests[strings.ToLower(is.Value)])
		}
		if is.Negated {
			with(Not)
		}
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

func (b *builder) value(r *valueRule) *Expr {
	e, rest := b.operand(r.First), r.Rest
	b.computes = b.computes || len(rest) > 0
	if len(rest) > maxOperators {
		b.ok(Errorf(e.Pos, "the expression has more than %d operators in a row; simplify it", maxOperators))
		return e
	}
	return b.operate(e, &rest, 0)
}

// operate applies to left the next operators that bind more tightly than the given precedence.
func (b *builder) operate(left *Expr, rest *[]*operateRule, above int) *Expr {
	for len(*rest) > 0 {
		next := (*rest)[0]
		e := apply(Op(strings.ToUpper(next.Operator)), left)
		if e.precedence() <= above {
			break
		}
		*rest = (*rest)[1:]
		e.Args = append(e.Args, b.operate(b.operand(next.Operand), rest, e.precedence()))
		switch e.Op {
		case jsonText:
			e.Op, e.Text = Call, "json_extract_string"
		case atTimeZone:
			e.Op, e.Text = Call, "timezone"
			slices.Reverse(e.Args)
		}
		left = e
	}
	return left
}

func (b *builder) operand(r *operandRule) *Expr {
	e, signs := b.primary(r), r.Signs
	if last := len(signs) - 1; r.Number != "" && last >= 0 { // it is part of the literal
		e.Text, signs = strings.TrimPrefix(signs[last], "+")+e.Text, signs[:last]
	}
	b.computes = b.computes || len(signs)+len(r.Parts) > 0
	if len(r.Parts)+len(r.Casts)+len(signs) > maxDepth {
		b.ok(tooDeep(r.Pos))
		return e
	}
	e = b.parts(e, r.Parts)
	for _, to := range r.Casts {
		e = b.cast(r.Pos, Cast, e, to)
	}
	for _, sign := range signs {
		switch {
		case sign == "+":
		case e.Op == Number:
			e.Text = strings.TrimPrefix("-"+e.Text, "--")
		default:
			e = &Expr{Pos: r.Pos, Op: Negate, Args: []*Expr{e}}
		}
	}
	return e
}

// parts applies subscripts, and the fields that follow them.
func (b *builder) parts(e *Expr, parts []*partRule) *Expr {
	const subscript = "list_extract"
	for i, part := range parts {
		switch {
		case part.Index != nil:
			e = &Expr{Pos: e.Pos, Op: Call, Text: subscript, Args: []*Expr{e, b.or(part.Index)}}
		case i > 0, e.Op == Call && e.Text == subscript:
			e = &Expr{Pos: e.Pos, Op: Field, Text: unquote(part.Field), Args: []*Expr{e}}
		default:
			b.ok(Errorf(e.Pos, "a field must follow a column or a list element, as in user.id or items[1].id"))
		}
	}
	return e
}

func (b *builder) cast(at Pos, op Op, e *Expr, to *typeRule) *Expr {
	t, err := to.resolve()
	b.ok(err)
	return &Expr{Pos: at, Op: op, Args: []*Expr{e}, Type: t}
}

func (b *builder) primary(r *operandRule) *Expr {
	b.computes = b.computes || r.Case != nil || r.Interval != nil || r.Call != nil || len(r.Path) > 2
	switch {
	case r.Number != "":
		return number(r.Pos, r.Number)
	case r.String != "":
		return &Expr{Pos: r.Pos, Op: String, Text: unquote(r.String)}
	case strings.EqualFold(r.Keyword, "null"):
		return &Expr{Pos: r.Pos, Op: Null}
	case r.Keyword != "":
		return &Expr{Pos: r.Pos, Op: Bool, Text: strings.ToLower(r.Keyword)}
	case r.Group != nil:
		return b.or(r.Group)
	case r.Value != nil:
		return b.cast(r.Pos, Op(strings.ToUpper(r.Cast)), b.or(r.Value), r.As)
	case r.Type != nil:
		return b.cast(r.Pos, Cast, &Expr{Pos: r.Pos, Op: String, Text: unquote(r.Typed)}, r.Type)
	case r.Case != nil:
		return b.caseOf(r.Pos, r.Case)
	case r.Interval != nil:
		return &Expr{Pos: r.Pos, Op: Interval, Args: []*Expr{b.amount(r.Interval)}, Text: strings.ToLower(r.Interval.Unit)}
	case r.Call != nil:
		return b.call(r.Pos, r.Call)
	}
	e := &Expr{Pos: r.Pos, Op: Column, Text: unquote(r.Path[0])}
	if len(r.Path) > maxDepth {
		b.ok(tooDeep(r.Pos))
		return e
	}
	for _, name := range r.Path[1:] {
		e = &Expr{Pos: r.Pos, Op: Field, Args: []*Expr{e}, Text: unquote(name)}
	}
	return e
}

func number(at Pos, text string) *Expr {
	return &Expr{Pos: at, Op: Number, Text: strings.ReplaceAll(text, "_", "")}
}

func (b *builder) amount(r *intervalRule) *Expr {
	switch {
	case r.Group != nil:
		return b.or(r.Group)
	case r.Number != "":
		return number(r.Pos, r.Number)
	}
	return &Expr{Pos: r.Pos, Op: String, Text: unquote(r.String)}
}

func (b *builder) caseOf(at Pos, r *caseRule) *Expr {
	e := &Expr{Pos: at, Op: Case}
	if r.Value != nil {
		e.Op, e.Args = SimpleCase, []*Expr{b.or(r.Value)}
	}
	for _, branch := range r.Branches {
		e.Args = append(e.Args, b.or(branch.When), b.or(branch.Then))
	}
	if r.Else == nil {
		e.Args = append(e.Args, &Expr{Pos: at, Op: Null})
	} else {
		e.Args = append(e.Args, b.or(r.Else))
	}
	return e
}

// call turns the forms with keywords into ordinary calls.
func (b *builder) call(at Pos, r *callRule) *Expr {
	e := &Expr{Pos: at, Op: Call, Text: strings.ToLower(r.Name)}
	form := e.Text
	if r.First != nil {
		e.Args = []*Expr{b.or(r.First)}
	}
	for _, arg := range r.Rest {
		e.Args = append(e.Args, b.or(arg.Value))
		form += " " + strings.ToLower(arg.Separator)
	}
	switch {
	case form == "now" && len(e.Args) == 0:
		b.now = e
		return runStart(at)
	case form == "trim from", form == "trim" && r.Side != "":
		slices.Reverse(e.Args)
		e.Text = cmp.Or(map[string]string{"leading": "ltrim", "trailing": "rtrim"}[strings.ToLower(r.Side)], e.Text)
	case r.Side != "":
		b.ok(Errorf(at, "%s belongs in trim, as in trim(%[1]s 'x' FROM text)", strings.ToUpper(r.Side)))
	case form == "extract from":
		e.Text = "date_part"
		if e.Args[0].Op == Column {
			e.Args[0].Op, e.Args[0].Text = String, strings.ToLower(e.Args[0].Text)
		}
	case form == "position in":
		slices.Reverse(e.Args)
		e.Text = "strpos"
	case form == "substring from", form == "substring from for":
	case strings.TrimRight(form, " ,") != e.Text:
		b.ok(Errorf(at, "separate the arguments of %.80s with commas", e.Text))
	}
	return e
}
