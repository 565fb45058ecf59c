package format

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/inference"
)

// forms looks for a declaration that reads every value of a string column: as amounts such as $12.50
// and 1 234,50, as dates such as 9/20/09, or as numbers such as 1e3. All of these resemble codes, so it
// examines the whole sample, unless too many values contradict it.
type forms struct {
	amounts amounts
	dates   shortDates

	exponents outliers
	scaled    Guess // of exponents
	hasSign   bool  // some exponent has one

	plain      Guess // of the values that need no declaration, and that the Tally has not typed
	plainCount int

	nullWords []string
	nulls     int
	misfits   outliers
}

const (
	maxNullWords = 4
	maxMisfits   = 10 // beyond a tenth of the other values
	maxExponent  = 18 // a larger one without a sign is more likely part of a hexadecimal ID
)

func (f *forms) matches() int { return f.amounts.count + f.dates.count + f.exponents.count }

// isRuledOut reports whether more values cannot lead to a warning. typed is how many values the Tally has typed.
func (f *forms) isRuledOut(typed int) bool {
	return f.misfits.count > maxMisfits+(f.matches()+f.plainCount+typed)/10
}

// add takes a value into account. The first value in one of the forms excludes the others.
func (f *forms) add(text []byte) {
	isUndecided := f.matches() == 0
	switch {
	case len(text) == 0 || len(text) > 2*longest:
		f.misfits.add(text)
	case f.addPlain(text):
	case (isUndecided || f.amounts.count > 0) && f.amounts.add(text):
	case (isUndecided || f.dates.count > 0) && f.dates.add(text):
	case (isUndecided || f.exponents.count > 0) && f.addExponent(text):
	case f.addNullWord(text):
	default:
		f.misfits.add(text)
	}
}

func (f *forms) addPlain(text []byte) bool {
	if len(text) > longest {
		return false
	}

	g, ok := guessNumber(text, false)
	if ok {
		f.plain.Merge(g)
		f.plainCount++
	}
	return ok
}

// addExponent takes a number such as 1e3 or 12E+3 into account.
func (f *forms) addExponent(text []byte) bool {
	at := bytes.IndexAny(text, "eE")
	if at < 0 || len(text) > longest {
		return false
	}
	g, ok := guessNumber(text, true)
	if !ok || !g.fitsDecimal() {
		return false
	}

	mantissa, exponent := bytes.TrimPrefix(text[:at], minus), text[at+1:]
	hasSign := countDigits(exponent) == 0
	power, _ := strconv.Atoi(string(exponent)) // guessNumber has parsed it
	isScientific := len(mantissa) == 1 && mantissa[0] != '0' && 0 < power && power <= maxExponent
	if !hasSign && !isScientific {
		return false
	}

	f.exponents.add(text)
	f.scaled.Merge(g)
	f.hasSign = f.hasSign || hasSign
	return true
}

func (f *forms) addNullWord(text []byte) bool {
	if len(text) > len("#N/A") || !IsNullWord(text) {
		return false
	}

	if !slices.Contains(f.nullWords, string(text)) {
		if len(f.nullWords) == maxNullWords {
			return false
		}
		f.nullWords = append(f.nullWords, string(text))
	}
	f.nulls++
	return true
}

// addForm passes a value that has no type to the search for a form.
func (t *Tally) addForm(text []byte) {
	if t.forms == nil {
		t.forms = &forms{}
	}

	t.forms.add(text)

	// A column of values such as 1,234.50 has its warning already.
	isExplained := t.notated.count > 100 && t.forms.amounts.example == ""
	if isExplained || t.forms.isRuledOut(t.fits) {
		t.forms = nil
		t.hasNoForm = true
	}
}

// formWarning returns the warning for a string column whose values are in one of the forms, and puts the
// declaration into s. It returns false if they are not.
func (t *Tally) formWarning(s *columnar.Sample, csv bool) (message.Message, bool) {
	f := t.forms
	if f == nil {
		return message.Message{}, false
	}

	// The values that are left over are JSON numbers, which make the column json.
	fitting := f.matches() + f.plainCount + t.fits
	n, example := t.form(s.Extent, csv)
	if example == "" || fitting+f.nulls+f.misfits.count != s.Values || !csv && f.nulls > 0 {
		return message.Message{}, false
	}

	if f.misfits.count > 0 {
		// Among exponents, another value suggests that they are hexadecimal IDs.
		if f.exponents.count > 0 || !Few(f.misfits.count, fitting) || !Few(f.misfits.count, f.matches()) {
			return message.Message{}, false
		}

		s.Declare = &columnar.Type{Kind: columnar.String}
		s.Example = f.misfits.first
		suchAs := advice.Example{Shown: fmt.Sprintf(", such as %q", f.misfits.first)}
		odd := message.Warnf(inference.Notation, "is read as string, and the notation of its other values does not fit %d of them%s", f.misfits.count, suchAs)
		return odd.WithFix("fix the source or, to keep it as text"), true
	}

	s.Declare = new(n.columnType(0))
	s.DeclareOptions, s.OtherOptions = n.options[0], n.options[1]
	s.Example = example

	values := advice.Example{Shown: fmt.Sprintf("values such as %q", example), Hidden: "some of its values"}
	notated := message.Warnf(inference.Notation, "is read as string because of %s", values)
	if f.nulls == 0 {
		return notated.WithFix("%s", n.reason), true
	}

	setNulls := t.addNulls(f.nullWords...)
	return notated.WithFix("if %s means NULL, %s; then, %s", strings.Join(f.nullWords, " or "), setNulls, n.reason), true
}

// form returns the notation that fits the values of t.forms and the plain numbers, and a value that
// needs it. The value is "" if there is no such notation, or if the values may be codes.
func (t *Tally) form(extent columnar.Extent, csv bool) (n notation, example string) {
	f := t.forms
	plain := t.typed
	plain.Merge(f.plain)

	// Only the format of a currency skips the spaces around a value.
	if plain.shapes&^shapesOfNumbers != 0 || t.spaced.count > 0 && f.amounts.currency == "" {
		return notation{}, ""
	}

	switch {
	case f.dates.count > 0 && plain.shapes == 0 && !f.dates.mayBeCodes():
		return f.dates.notation(), f.dates.example
	case f.exponents.count > 0 && csv && (plain.shapes != 0 || f.hasSign):
		return exponentNotation(f.scaled, plain), f.exponents.first
	case f.amounts.example != "" && !f.amounts.mayBeCodes(extent):
		return t.amountNotation(plain)
	}
	return notation{}, ""
}

func exponentNotation(scaled, plain Guess) notation {
	n := notation{reason: "if they are numbers with an exponent", kind: columnar.Decimal, isDecimal: true}
	n.whole, n.scale = max(scaled.whole, plain.whole), max(scaled.scale, plain.scale)
	if plain.isFloat() || n.whole+n.scale > columnar.MaxPrecision {
		n.kind = columnar.Float64
	}
	return n
}

// amountNotation is form for amounts.
func (t *Tally) amountNotation(plain Guess) (n notation, example string) {
	usual := decimalPoint
	if t.hasDecimalComma {
		usual = decimalComma
	}

	a := t.forms.amounts
	a.whole, a.scale = max(a.whole, plain.whole), max(a.scale, plain.scale)
	if plain.shapes&shapeDecimal != 0 {
		a.fits &= usual
	}
	if a.fits == 0 || !plain.fitsDecimal() || a.whole+max(a.scale, 2) > columnar.MaxPrecision {
		return notation{}, ""
	}

	n = a.notation(usual)
	n.isDecimal = plain.shapes&shapeDecimal != 0
	return n, a.example
}
