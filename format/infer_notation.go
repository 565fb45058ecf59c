package format

import (
	"bytes"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
)

var (
	dayAndMonth = regexp.MustCompile(`^[0-3]?\d([-./])[0-3]?\d[-./](?:19|20)\d\d\b`)
	commaGroups = regexp.MustCompile(`^-?[1-9]\d{0,2}(,\d{3})+(\.\d+)?$`)
	pointGroups = regexp.MustCompile(`^-?[1-9]\d{0,2}(\.\d{3})+,\d+$`)

	commaFraction = regexp.MustCompile(`^-?(0|[1-9]\d*|[1-9]\d{0,2}(\.\d{3})+),\d+$`)
)

// notation is a way to write dates or numbers that is never inferred, and so has to be declared.
type notation struct {
	reason string // introduces the advice to declare it; "" if there is no notation
	kind   columnar.Kind
	scale  int

	whole     int  // most digits before the decimal separator, if known
	isDecimal bool // an integer type cannot read the values, even if scale is 0

	// options has the column options of each possible reading, or "". A date can have two.
	options [2]string
}

// notationOf returns the notation in which a text is a date or a number, or the zero value.
func notationOf(text []byte) notation {
	if n := evidentNotationOf(text); n.reason != "" {
		return n
	}

	var f forms
	f.add(text)
	switch {
	case f.dates.count > 0:
		return f.dates.notation()
	case f.amounts.example != "":
		return f.amounts.notation(decimalPoint)
	}
	return notation{}
}

// evidentNotationOf is notationOf for the notations that one value is enough to recognize.
func evidentNotationOf(text []byte) notation {
	switch formats := spelling.DateFormats(string(text)); {
	case formats != nil && dayAndMonth.Match(text):
		return dateNotation(text, formats)
	case commaGroups.Match(text):
		return numberNotation(text, "if the comma groups digits", ".", ",")
	case pointGroups.Match(text):
		return numberNotation(text, "if the point groups digits", ",", ".")
	}
	return notation{}
}

func dateNotation(text []byte, formats []string) notation {
	n := notation{reason: "since the order of day and month is never guessed", kind: kindOfFormat(formats[0])}

	// The formats describe only the start of the text, which a fraction or a zone may follow.
	for i, format := range formats {
		if _, err := spelling.Apply(nil, &columnar.Notation{Format: format}, n.kind, text, ""); err == nil {
			n.options[i] = "format=" + format
		}
	}
	return n
}

// kindOfFormat returns the kind that the format of a date, with or without a time, describes.
func kindOfFormat(format string) columnar.Kind {
	if strings.Contains(format, "%M") {
		return columnar.Timestamp
	}
	return columnar.Date
}

func numberNotation(text []byte, reason, decimal, thousands string) notation {
	_, fraction, _ := bytes.Cut(text, []byte(decimal))
	options := "decimal=" + decimal + " thousands=" + thousands
	return notation{reason: reason, kind: columnar.Decimal, scale: len(fraction), options: [2]string{options}}
}

// merge keeps the readings that also fit another value of the column.
func (n *notation) merge(other notation) {
	if n.reason == "" {
		*n = other
	}

	n.scale = max(n.scale, other.scale)
	for i, options := range n.options {
		if !slices.Contains(other.options[:], options) {
			n.options[i] = ""
		}
	}
}

// readings returns the column options of each reading.
func (n notation) readings() []string {
	return slices.DeleteFunc(n.options[:], func(options string) bool { return options == "" })
}

// columnType returns the type to declare for a column whose other values have the given scale.
func (n notation) columnType(scale int) columnar.Type {
	if n.kind != columnar.Decimal {
		return columnar.Type{Kind: n.kind}
	}

	scale = max(scale, n.scale)
	if scale == 0 && !n.isDecimal && n.whole <= columnar.Narrow {
		return columnar.Type{Kind: columnar.Int64}
	}
	return Spacious(columnar.Type{Kind: columnar.Decimal, Precision: n.whole + scale, Scale: scale})
}

// suggest puts the declaration into a column's sample, and returns the end of its warning. plain is
// the type of the column's values that need no notation, with Kind 0 if there are none.
func (n notation) suggest(s *columnar.Sample, plain columnar.Type) string {
	readings := n.readings()
	fitsPlain := plain.Kind == 0 || n.kind == columnar.Decimal && spelling.IsNumber(plain.Kind)
	if len(readings) == 0 || !fitsPlain {
		s.Declare = &columnar.Type{Kind: columnar.String}
		return "no common notation fits them all, so declare theirs or, to keep them as text"
	}

	s.Declare = new(n.columnType(plain.Scale))
	s.DeclareOptions = readings[0]
	if len(readings) > 1 {
		s.OtherOptions = readings[1]
	}
	return n.reason
}

// advise returns the advice for a value in this notation that a column of type t has refused, if there is any.
func (n notation) advise(t columnar.Type) (_ advice.Text, ok bool) {
	isNumber := n.kind == columnar.Decimal && spelling.IsNumber(t.Kind)
	isDate := n.kind.Temporal() && t.Kind.Temporal()
	if !isNumber && !isDate || len(n.readings()) == 0 || n.whole+n.scale > columnar.MaxPrecision {
		return advice.Text{}, false
	}

	isFloat := t.Kind == columnar.Float32 || t.Kind == columnar.Float64
	isTooLarge := t.Kind == columnar.Decimal && n.whole > t.Precision-t.Scale
	holdsValue := isFloat || isNumber && t.Scale >= n.scale && !isTooLarge || t.Kind.Micros() == columnar.Timestamp
	if !holdsValue {
		t = n.columnType(0)
	}

	var declarations, quoted []string
	for _, options := range n.readings() {
		declaration := t.String() + " " + options
		declarations = append(declarations, declaration)
		quoted = append(quoted, strconv.Quote(declaration))
	}
	return advice.Textf("%s, declare the column as %s", n.reason, strings.Join(quoted, " or ")).Declaring(declarations...), true
}
