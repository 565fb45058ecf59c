package format

import (
	"bytes"
	"cmp"
	"fmt"
	"strings"
	"unicode"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/inference"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
)

// Tally is a Guess that can also explain why a column fell back to string.
type Tally struct {
	Guess
	typed Guess // of the values that have a type, once trimmed
	fits  int   // how many those are

	Census Census

	encoded    encodedBytes
	lengths    widths
	zeroPadded string // the first value such as 007

	nullWords, spaced, notated, others outliers

	dates    outliers // of notated and others
	notation notation // of notated

	codes     int   // values such as A17
	letters   int   // values that are t or f
	commas    int   // values such as 12,50 and 1.234,75
	asNumbers Guess // of those

	forms           *forms // of the values that typed lacks; nil if there are none, or with hasNoForm
	hasNoForm       bool
	hasDecimalComma bool
	nullMarkers     string // as inference.NullMarkers lists them; "" for the default

	timestamps int           // of others
	micros     columnar.Kind // of those
}

// UseNulls records the texts that mean NULL in a CSV source. Sample's advice to add one then keeps them.
func (t *Tally) UseNulls(markers []string) { t.nullMarkers = inference.NullMarkers(markers...) }

// addNulls returns the setting by which some more words mean NULL.
func (t *Tally) addNulls(words ...string) advice.Setting {
	return advice.Option("csv", "null: [%s, %s]", cmp.Or(t.nullMarkers, `""`), inference.NullMarkers(words...)).Set()
}

// UseDecimalComma records that the source has a decimal comma, which the caller replaces with a point in
// the numbers that it adds. Sample then suggests declarations that read the comma.
func (t *Tally) UseDecimalComma() { t.hasDecimalComma = true }

// outliers counts the values that have no type for the same reason.
type outliers struct {
	count int
	first string
}

func (o *outliers) add(text []byte) {
	o.count++
	if o.count == 1 {
		o.first = string(text[:min(len(text), longest)])
	}
}

// Add takes a value into account.
func (t *Tally) Add(text []byte) {
	t.encoded.add(text)
	t.lengths.add(len(text))
	if len(text) > 1 && text[0] == '0' && t.zeroPadded == "" && countDigits(text) == len(text) {
		t.zeroPadded = string(text[:min(len(text), longest)])
	}
	if len(text) == 1 && (text[0] == 't' || text[0] == 'f') {
		t.letters++
	}
	if t.others.count+t.notated.count+t.commas > 100+t.fits/10 { // plainly text
		t.Census.addText(text)
		if !t.hasNoForm {
			t.addForm(text)
		}
		return
	}
	if t.countAlike(text) {
		t.fits++
		return
	}
	g := guess(text)
	t.Census.add(text, g)
	t.Merge(g)
	if t.shapes != shapeText {
		t.typed = t.Guess
		t.fits++
		return
	}
	trimmed := bytes.Trim(text, " \t")
	if len(trimmed) < len(text) {
		g = guess(trimmed)
	}
	if g.shapes == shapeText && spelling.DateFormats(string(trimmed)) != nil {
		t.dates.add(trimmed)
	} else if g.shapes == shapeText && bytes.ContainsAny(trimmed, "0123456789") && bytes.ContainsFunc(trimmed, unicode.IsLetter) {
		t.codes++
	}
	g.Merge(t.typed)
	if g.shapes == shapeText && !t.hasNoForm {
		t.addForm(text)
	}
	switch {
	case g.shapes != shapeText:
		t.typed = g
		t.fits++
		if len(trimmed) < len(text) {
			t.spaced.add(text)
		}
	case IsNullWord(trimmed):
		t.nullWords.add(trimmed)
	case commaFraction.Match(text) && !commaGroups.Match(text):
		t.commas++
		t.asNumbers.Add(bytes.Replace(bytes.ReplaceAll(text, []byte("."), nil), []byte(","), []byte("."), 1))
	case evidentNotationOf(trimmed).reason != "":
		t.notation.merge(evidentNotationOf(trimmed))
		t.notated.add(trimmed)
	default:
		t.others.add(text)
		t.addTimestamp(text)
	}
}

// addTimestamp counts a value of others if it is a timestamp, at least once truncated to microseconds.
func (t *Tally) addTimestamp(text []byte) {
	_, kind := spelling.Temporal(nil, text, false)
	isTimestamp := kind == columnar.Timestamp || kind == columnar.TimestampTZ
	if !isTimestamp || cmp.Or(t.micros, kind) != kind {
		return
	}

	if guess(text).shapes != shapeText || spelling.NeedsRounding(columnar.Type{Kind: kind}, text) {
		t.timestamps++
		t.micros = kind
	}
}

// fitsMicros reports whether the column is text only because nanoseconds have a shorter range than microseconds.
func (t *Tally) fitsMicros() bool {
	misfits := t.others.count + t.notated.count + t.commas + t.nullWords.count + t.spaced.count
	typed := t.typed.Type().Kind
	return t.timestamps > 0 && t.timestamps == misfits && (typed == 0 || typed.Micros() == t.micros)
}

// AddNumber is like Add for a text that is known to be a number.
func (t *Tally) AddNumber(text []byte) {
	if t.countAlike(text) {
		return
	}
	var g Guess
	g.AddNumber(text)
	t.Census.add(text, g)
	t.Merge(g)
}

// Sample returns what is known besides the type. csv allows advice to name CSV options.
func (t *Tally) Sample(csv bool) *columnar.Sample {
	isDecimal := t.Type().Kind == columnar.Decimal
	s := &columnar.Sample{Extent: t.Census.Extent(), Integral: isDecimal && t.traits&fractional == 0, Codes: t.codes > t.fits}
	s.NonFinite = t.shapes == shapeNonFinite
	s.Encoded = t.encoded.verdict()
	s.Uneven = t.lengths.vary
	s.ZeroPadded = t.zeroPadded
	if t.shapes == shapeText && 2*t.dates.count > t.notated.count+t.others.count {
		s.Date = t.dates.first
	}
	if warning, ok := t.formWarning(s, csv); ok {
		s.Warning = warning
		return s
	}
	switch withCommas := t.asNumbers.Type(); {
	case csv && t.letters > 0 && t.letters == s.Values:
		s.Warning = message.Warnf(inference.Notation, "is read as string").WithFix("if t and f are booleans")
		s.Declare = &columnar.Type{Kind: columnar.Bool}
	case withCommas.Kind == columnar.Decimal && t.others.count == 0:
		s.Warning = message.Warnf(inference.Notation, "is read as string").WithFix("if its commas are decimal separators")
		s.Declare = new(Spacious(withCommas))
		s.DeclareOptions = "decimal=, thousands=."
	case t.fitsMicros():
		const problem = "is read as string, because no timestamp type has both more than six fractional digits and years before 1678 or after 2261"
		s.Warning = message.Warnf(inference.Notation, problem).WithFix("to truncate them to microseconds")
		s.Declare = &columnar.Type{Kind: t.micros}
		s.DeclareOptions = "cast=lossy"
	default:
		warning, example := t.warning(s, csv)
		s.Warning = warning
		if !IsNullWord([]byte(example)) {
			s.Example = example
		}
	}
	return s
}

// warning explains why the column is a string. If the fix is a declaration, it puts that into s.
func (t *Tally) warning(s *columnar.Sample, csv bool) (_ message.Message, example string) {
	kind := t.typed.Type().Kind
	if t.commas > 0 && !Few(t.commas+t.others.count, t.fits) {
		return message.Message{}, ""
	}
	cause, fix := t.others, advice.Text{}
	switch {
	case t.shapes != shapeText, t.others.count > 0 && !Few(t.others.count, t.fits):
		return message.Message{}, ""
	case t.notated.count > 0:
		values := advice.Example{Shown: fmt.Sprintf("values such as %q", t.notated.first), Hidden: "some of its values"}
		notated := message.Warnf(inference.Notation, "is read as string because of %s", values)
		return notated.WithFix("%s", t.notation.suggest(s, t.typed.Type())), t.notated.first
	case kind == 0, kind == columnar.String, !csv && !kind.Temporal():
		return message.Message{}, ""
	case t.others.count > 0:
	case t.spaced.count+t.nullWords.count == 0:
		return message.Message{}, ""
	case t.spaced.count > 0:
		cause = t.spaced
		if csv {
			fix = advice.Textf("to ignore the spaces, %s", advice.Option("csv", "trim: true").Set())
		}
	default:
		cause = t.nullWords
		if csv {
			fix = advice.Textf("if it means NULL, %s", t.addNulls(cause.first))
		}
	}
	if fix.String() == "" {
		fix = advice.Plain("fix the source or, to keep it as text")
		s.Declare = &columnar.Type{Kind: columnar.String}
	}

	// A word for NULL reveals nothing about a row, so it is never hidden.
	suchAs := advice.Example{Shown: fmt.Sprintf(", such as %q", cause.first)}
	if IsNullWord([]byte(cause.first)) {
		suchAs.Hidden = suchAs.Shown
	}

	outliers := message.Warnf(inference.Outliers, "is read as string instead of %s because of %d of its sampled values%s", kind, cause.count, suchAs)
	if cause.first == `\N` {
		outliers.Code = inference.DumpNulls
	}
	return outliers.WithFix("%s", fix), cause.first
}

// WithoutExample returns a sample's warning without the value that it quotes.
func WithoutExample(s *columnar.Sample) string { return inference.Masked(s).String() }

// Few reports whether outliers are rare enough among the rest to suggest a mistake.
func Few(outliers, rest int) bool { return outliers < rest && outliers <= max(1, rest/20) }

// IsNullWord reports whether a text commonly stands for a missing value.
func IsNullWord(text []byte) bool {
	switch strings.ToLower(string(text[:min(len(text), 10)])) {
	case `\n`, "null", "na", "n/a", "#n/a", "<na>", "nat", "none", "nil", "-":
		return true
	}
	return false
}
