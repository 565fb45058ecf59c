package transform

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// A column with the trait Fallback is ordered as text. If a number or time in it would be ordered
// otherwise, the filter or item is evaluated again with that order. Beside a number or time literal, a word
// such as n/a is then NULL. The job fails if a row's result changes.

// TextComparison is an ordered comparison with a column that has the trait Fallback.
type TextComparison struct {
	Column string
	Advice string // how to compare its values as numbers or times
}

// fallback is the origin of a text that may stand for a number or time.
type fallback struct {
	column  string // of the source
	name    string // the column or its field, in SQL
	varchar string // the same, as VARCHAR
}

func fallbackOf(column string, e *sqlparse.Expr, t columnar.Type) *fallback {
	return &fallback{column, e.String(), asVarchar(e, t)}
}

// asVarchar returns the SQL for the characters of a text or JSON value.
func asVarchar(e *sqlparse.Expr, t columnar.Type) string {
	if t.Kind == columnar.JSON {
		return `trim(CAST(` + e.String() + ` AS VARCHAR), '"')`
	}
	return e.String()
}

func castAdvice(text string, t columnar.Type) string {
	return fmt.Sprintf("write TRY_CAST(%s AS %s), which is NULL for a value in any other form", text, sqlparse.TypeName(t))
}

// advice says how to compare values that look like the example.
func (b *fallback) advice(example []byte) string {
	typed := b.varchar
	s := parseScalar(example)
	switch {
	case s.reordered:
		return "declare the column as a date with its format, or as a string to compare text"
	case s.kind == columnar.Decimal && groupedNumber.Match(example):
		typed = "replace(" + typed + ", ',', '')"
	case s.kind == columnar.Decimal && bytes.ContainsRune(example, ','):
		typed = "replace(replace(" + typed + ", '.', ''), ',', '.')"
	}

	t := unknownNumber
	if s.kind.Temporal() {
		t = columnar.Type{Kind: s.kind}
	}
	return castAdvice(typed, t) + ", or CAST(" + b.name + " AS VARCHAR) to compare text"
}

// rowOrder is the three-way comparison of two values in a row of a frame. It is not known if one of them
// counts as NULL, and then orders that one first.
type rowOrder func(f *frame, row int, x, y cell) (order int, known bool)

// checkedOrder returns the order of values whose common type is t, and whether it is checked against that
// of numbers and times.
func (c *compiler) checkedOrder(t columnar.Type, values ...value) (_ rowOrder, checked bool) {
	order := orderOf(t, true, values...)
	unchecked := func(_ *frame, _ int, x, y cell) (int, bool) { return order(x, y), true }
	at := slices.IndexFunc(values, func(v value) bool { return v.fallback != nil })
	if at < 0 || !isText(t) {
		return unchecked, false
	}

	// A constant that is not a number or time shows that the job means to compare text.
	from := values[at].fallback
	var example []byte
	for _, v := range values {
		if v.constant == nil || v.isNull() || !isText(v.Type) {
			continue
		}
		example = []byte(v.text())
		if parseScalar(example).kind == 0 {
			return unchecked, false
		}
	}

	comparison := TextComparison{
		Column: from.column,
		Advice: from.advice(example),
	}
	c.comparisons = append(c.comparisons, comparison)

	var left, right scalarCache
	return func(f *frame, row int, x, y cell) (int, bool) {
		asText := order(x, y)
		a, b := left.parse(x.bytes()), right.parse(y.bytes())
		asTyped, ok := a.compare(b)
		xNull, yNull := a.isNullWord(x.bytes()), b.isNullWord(y.bytes())
		hasNull := example != nil && (xNull || yNull)

		switch {
		case hasNull && f.typed:
			return cmp.Compare(truthOf(yNull), truthOf(xNull)), false
		case !hasNull && (!ok || asTyped == asText):
			return asText, true
		case f.typed:
			return asTyped, true
		}

		// The two orders disagree. Record the value, so that settleDoubts can check whether it matters.
		d := doubt{row: row, from: from, value: x.bytes(), example: example}
		if yNull || at > 0 && !xNull {
			d.value = y.bytes()
		}
		if !hasNull {
			d.example = d.value
		}
		f.doubts = append(f.doubts, d)
		return asText, true
	}, true
}

// doubt is a value whose text has another order than its number or time, or that stands for NULL.
type doubt struct {
	row   int // from 0
	from  *fallback
	value []byte
	// example shows the type to advise.
	example []byte
}

// settleDoubts calls evaluate with texts ordered as numbers and times. It halts the program at the
// first row that has a doubt and whose result changes, as reported by same. earlier is the number of
// failures before the first evaluation.
func (f *frame) settleDoubts(earlier int, evaluate func(), same func(row int) bool) {
	f.typed = true
	f.failed = f.failed[:earlier]
	evaluate()

	slices.SortStableFunc(f.doubts, func(a, b doubt) int { return cmp.Compare(a.row, b.row) })
	matters := func(d doubt) bool { return (f.verdicts == nil || f.verdicts[d.row] == isTrue) && !same(d.row) }
	if i := slices.IndexFunc(f.doubts, matters); i >= 0 && f.halt == nil {
		d := f.doubts[i]
		f.halt = &format.DataError{Offset: format.Unplaced, Row: int64(d.row) + 1, Column: d.from.name, Value: string(d.value),
			Reason: advice.Plain("gets the wrong result, because the column is read and ordered as text"), Advice: advice.Plain(d.from.advice(d.example))}
	}

	f.typed = false
	f.doubts = nil
}

// checkedFilter halts if the order of texts decides whether p keeps a row.
func checkedFilter(p predicate) predicate {
	return func(f *frame) []byte {
		earlier := len(f.failed)
		out := p(f)
		if len(f.doubts) > 0 {
			asText := slices.Clone(out)
			f.settleDoubts(earlier, func() { out = p(f) }, func(row int) bool { return (out[row] == isTrue) == (asText[row] == isTrue) })
		}
		return out
	}
}

// checkedItem halts if the order of texts changes a row's value.
func checkedItem(v value) value {
	eval := v.eval
	order := ordering(v.Type)
	v.eval = func(f *frame) *columnar.Vector {
		earlier := len(f.failed)
		out := eval(f)
		if len(f.doubts) == 0 {
			return out
		}

		asText := &columnar.Vector{Valid: slices.Clone(out.Valid)}
		appendValues(asText, out)
		var done, x, y int // rows that were passed, and the values in them
		f.settleDoubts(earlier, func() { out = eval(f) }, func(row int) bool {
			for ; done < row; done++ {
				x += int(asText.Valid[done])
				y += int(out.Valid[done])
			}
			if asText.Valid[row]&out.Valid[row] == 0 {
				return asText.Valid[row] == out.Valid[row]
			}
			return order(cell{asText, f.Batch, x}, cell{out, f.Batch, y}) == 0
		})
		return out
	}
	return v
}
