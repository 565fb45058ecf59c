package task

import (
	"bytes"
	"math"
	"regexp"
	"slices"
	"strconv"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
)

var (
	plainDecimal = regexp.MustCompile(`^-?(0|[1-9]\d*)(\.\d+)?$`)
	plainUUID    = regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)
)

// anyScale stands for the scale of a decimal column in which each value keeps its own scale.
const anyScale = -1

// checkExact checks the text columns that a table stores as another type (the plan's
// Resolved.Exact). It makes a row bad if the table would change the value, as an integer column
// turns "007" into 7.
func (d *Decoder) checkExact(b *columnar.Batch) {
	for i, c := range d.changes.columns {
		kind, checked := d.plan.Resolved.Exact[c.Name]
		if !checked || c.Type.Kind != columnar.String {
			continue
		}

		scale, fixed := d.plan.Resolved.ExactScale[c.Name]
		if !fixed && kind == columnar.Decimal {
			scale = anyScale
		}

		isNumber := slices.Contains(d.plan.Resolved.ExactValue, c.Name)
		what := "text"
		if isNumber {
			what = "a number"
		}

		cursor := columnar.NewCursor(&b.Columns[i], c.Type)
		for _, r := range d.rows {
			at, valid := cursor.Next()
			if !valid || r.flaw != nil {
				continue
			}

			text := b.Bytes(cursor.Vector().Str[at])
			if isNumber && keepsValue(text, kind, scale) {
				continue
			}
			if !survives(text, kind, scale) {
				r.flaw = &format.DataError{Offset: format.Unplaced, Column: c.Name, Value: string(text),
					Reason: advice.Textf("is %s, which the table's %s column would not keep as it is", what, kind.String()),
					Advice: advice.Plain("alter the table or, if it should be converted, cast it in the job")}
			}
		}
	}
}

// survives reports whether text is safe to store in a column of the given kind: the server either
// keeps the value or refuses it. A number must read back unchanged, since 7.5 and 7.500 may be
// different codes. A time must only mean the same.
func survives(text []byte, kind columnar.Kind, scale int) bool {
	switch {
	case spelling.IsNumber(kind) && isNonFinite(text):
		return !spelling.IsInteger(kind)
	case kind == columnar.Float32:
		return isShortestFloat(string(text), 32, 1e6)
	case kind == columnar.Float64:
		return isShortestFloat(string(text), 64, 1e15)
	case spelling.IsNumber(kind):
		return isPlainDecimal(text, scale)
	case kind == columnar.Bool:
		return string(text) == "true" || string(text) == "false"
	case kind == columnar.UUID:
		return plainUUID.Match(text)
	case kind.Temporal():
		_, found := spelling.Temporal(nil, text, false)
		return found == kind.Micros()
	}
	return true
}

// keepsValue reports whether a decimal or float column keeps the value of a number, if not its spelling.
func keepsValue(text []byte, kind columnar.Kind, scale int) bool {
	if !plainDecimal.Match(text) {
		return false
	}

	whole, fraction, _ := bytes.Cut(text, []byte("."))
	fraction = bytes.TrimRight(fraction, "0")

	readsBack := func(bits int) bool {
		shortest := string(whole)
		if len(fraction) > 0 {
			shortest += "." + string(fraction)
		}

		v, err := strconv.ParseFloat(shortest, bits)
		return err == nil && strconv.FormatFloat(v, 'f', -1, bits) == shortest
	}
	switch kind {
	case columnar.Decimal:
		return len(fraction) <= scale
	case columnar.Float32:
		return readsBack(32)
	case columnar.Float64:
		return readsBack(64)
	}
	return false
}

func isNonFinite(text []byte) bool {
	return string(text) == "NaN" || string(text) == "Infinity" || string(text) == "-Infinity"
}

// isPlainDecimal reports whether text is how a server prints a number with that scale.
func isPlainDecimal(text []byte, scale int) bool {
	_, fraction, _ := bytes.Cut(text, []byte("."))
	negativeZero := bytes.HasPrefix(text, []byte("-")) && !bytes.ContainsAny(text, "123456789")
	return plainDecimal.Match(text) && !negativeZero && (scale == anyScale || scale == len(fraction))
}

// isShortestFloat reports whether text is how PostgreSQL prints a float: with the fewest digits, and with
// an exponent only below 0.0001 and from large on. Other servers differ in when they use an exponent.
func isShortestFloat(text string, bits int, large float64) bool {
	v, err := strconv.ParseFloat(text, 64)
	notation := byte('f')
	if size := math.Abs(v); size != 0 && (size < 1e-4 || size >= large) {
		notation = 'e'
	}
	return err == nil && !math.IsInf(v, 0) && text != "-0" && text == strconv.FormatFloat(v, notation, -1, bits)
}
