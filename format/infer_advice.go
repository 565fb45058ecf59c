package format

import (
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/internal/table/widen"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
)

// TypeFlag returns the flag that declares a column's type, quoted for a shell. options are those that
// may follow the type, such as decimal=,.
func TypeFlag(name string, t columnar.Type, options ...string) string {
	declaration := columnar.FormatColumns([]columnar.Column{{Name: name, Type: t}})
	return "--type " + shell.Quote(strings.Join(append([]string{declaration}, options...), " "))
}

// Spacious returns the type to suggest in place of t. A declared type is never widened, so a decimal
// gets all the room that it can have.
func Spacious(t columnar.Type) columnar.Type {
	if t.Kind != columnar.Decimal {
		return t
	}
	if t.Scale > 0 {
		t.Scale = max(t.Scale, min(rateScale, columnar.MaxPrecision-t.Precision+t.Scale))
	}
	t.Precision = columnar.MaxPrecision
	return t
}

// AdviceSampled is the advice for a number that does not fit a top-level column whose type was inferred.
// For any other text it returns other.
func AdviceSampled(c *columnar.Column, text []byte, other string) string {
	return AdviseSampled(c, text, advice.Plain(other)).String()
}

// AdviseSampled is AdviceSampled for the formats that clinkctl ships, whose advice has its settings as data.
func AdviseSampled(c *columnar.Column, text []byte, other advice.Text) advice.Text {
	seen := guess(text).Type()
	wider, ok := widen.Number(c.Type, seen)
	if !ok || seen.Kind == columnar.Float64 || wider.Precision > columnar.MaxPrecision || wider.Equal(c.Type) {
		return other
	}
	return advice.Textf("use %s, or, if the type was inferred from the first rows, increase %s", TypeFlag(c.Name, Spacious(wider)), advice.Key("sample_rows"))
}

// AdviseType is AdviceNumber for the formats that clinkctl ships, whose advice has its declarations as data.
func AdviseType(t columnar.Type, text []byte, other advice.Text) advice.Text {
	g := guess(text)
	seen := g.Type()
	isInteger := spelling.IsInteger(t.Kind)
	isExact := isInteger || t.Kind == columnar.Decimal

	if isExact && (seen.Kind == columnar.Float64 || g.shapes == shapeNonFinite) {
		return advice.Textf("fix the source, or %s", advice.DeclareAs("float64"))
	}
	if seen.Kind.IsNanos() && seen.Kind.Micros() == t.Kind {
		return advice.DeclareAs(seen.String())
	}
	if fix, ok := notationOf(text).advise(t); ok {
		return fix
	}
	if !isExact || seen.Kind != columnar.Int64 && seen.Kind != columnar.Decimal {
		return other
	}

	// A decimal must hold both this number and those that fit the column's type.
	if !isInteger || seen.Kind == columnar.Decimal {
		whole := max(g.whole, t.Precision-t.Scale)
		scale := max(g.scale, t.Scale)
		if whole+scale > columnar.MaxPrecision {
			return other
		}
		seen = Room(columnar.Type{Kind: columnar.Decimal, Precision: whole + scale, Scale: scale}, true)
	}
	return advice.Textf("fix the source, or %s", advice.DeclareAs(seen.String()))
}
