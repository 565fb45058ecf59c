package format

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
)

// Readings finds the notations in which every value of a column is a number or a date, such as 1.250,50
// and 28/01/2026. It infers a type for each, from the values as the notation rewrites them.
//
// A reading begins at the first value that needs it, from a copy of the column's own Tally. Plain columns
// therefore cost little.
type Readings struct {
	all       []*reading
	example   string
	isClosed  bool // no further reading can begin
	sawPoint  bool // a plain number has had a fraction
	isPadded  bool // one has ended in a zero
	bareWhole int  // the most digits of a plain number without a fraction, other than 0
}

// reading is one notation that has fitted every value so far.
type reading struct {
	notation columnar.Notation
	kind     columnar.Kind // Decimal, Date or Timestamp
	tally    Tally

	earlier  columnar.Extent // of the plain numbers before its first value
	amounts  amounts
	hasPoint bool
	hasComma bool

	lengths, scales widths // of the values, and of their fractions after a comma
	isPadded        bool   // such a fraction has ended in a zero
}

// widths tells whether some lengths are all the same.
type widths struct {
	first int
	vary  bool
}

func (w *widths) add(n int) {
	w.first = cmp.Or(w.first, n)
	w.vary = w.vary || n != w.first
}

// Punctuation is what a source's dialect says about its numbers.
type Punctuation struct {
	OnlyDates bool // the source has numbers of its own, which have no notation
	Comma     bool // the decimal separator is a comma
	Given     bool // the job has set the decimal separator
	Delimiter byte
}

func (p Punctuation) decimal() string {
	if p.Comma {
		return ","
	}
	return "."
}

// Add takes a value into account, as the source has it. own must not have got that value yet.
func (r *Readings) Add(text []byte, own *Tally, p Punctuation) {
	if !r.isClosed {
		r.begin(text, own, p)
	}
	if len(r.all) > 0 {
		isFraction := p.OnlyDates && bytes.IndexByte(text, '.') >= 0
		r.all = slices.DeleteFunc(r.all, func(x *reading) bool { return isFraction && x.notation.Decimal == "," || !x.add(text) })
	}
}

// begin adds the readings that a value calls for.
func (r *Readings) begin(text []byte, own *Tally, p Punctuation) {
	body := bytes.TrimPrefix(text, minus)
	whole := countDigits(body)
	rest := body[whole:]
	hasFraction := len(rest) > 1 && rest[0] == p.decimal()[0] && countDigits(rest[1:]) == len(rest)-1

	r.isPadded = r.isPadded || hasFraction && rest[len(rest)-1] == '0'

	switch {
	case own.shapes&^shapesOfNumbers != 0:
		r.isClosed = true
	case len(rest) == 0:
		if whole > r.bareWhole && body[0] != '0' {
			r.bareWhole = whole
		}
	case hasFraction && !r.sawPoint && !p.Comma && !p.OnlyDates:
		r.sawPoint = true
		r.start(text, own, columnar.Notation{Decimal: ",", Thousands: "."}, columnar.Decimal)
	case !hasFraction:
		r.isClosed = true
		r.beginDates(text, own)
		if !p.OnlyDates {
			r.beginNumbers(text, own, p)
		}
	}
}

func (r *Readings) beginDates(text []byte, own *Tally) {
	if own.shapes != 0 {
		return
	}
	for _, format := range spelling.DateFormats(string(text)) {
		if !strings.HasPrefix(format, "%Y") { // 2026-01-05 needs no notation, and 2026.1.5 may be a version
			r.start(text, own, columnar.Notation{Format: format}, kindOfFormat(format))
		}
	}
}

func (r *Readings) beginNumbers(text []byte, own *Tally, p Punctuation) {
	currency := currencyFormat(text)
	isSettled := own.shapes&shapeDecimal != 0 || p.Comma || p.Given
	for _, marks := range [][2]string{{".", ","}, {".", " "}, {".", "'"}, {".", "’"}, {",", "."}, {",", " "}} {
		if !isSettled || marks[0] == p.decimal() {
			r.start(text, own, columnar.Notation{Format: currency, Decimal: marks[0], Thousands: marks[1]}, columnar.Decimal)
		}
	}
}

func (r *Readings) start(example []byte, own *Tally, n columnar.Notation, kind columnar.Kind) {
	x := &reading{notation: n, kind: kind, earlier: own.Census.clone().extent}
	x.tally = Tally{Guess: own.Guess, typed: own.Guess, fits: own.fits, Census: own.Census.clone()}
	r.all = append(r.all, x)
	r.example = string(example[:min(len(example), longest)])
}

// add takes a value into account, and reports whether the notation still fits.
func (x *reading) add(text []byte) bool {
	if len(text) > 2*longest || x.kind == columnar.Decimal && !x.amounts.add(text) {
		return false
	}
	canonical, err := spelling.Apply(nil, &x.notation, x.kind, text, "")
	if err != nil {
		return false
	}

	_, number, _ := scanAmount(x.notation.Format, text) // a currency such as "Fr." has a point of its own
	x.hasPoint = x.hasPoint || bytes.IndexByte(number, '.') >= 0
	x.hasComma = x.hasComma || bytes.IndexByte(number, ',') >= 0
	x.lengths.add(len(text))
	if _, fraction, ok := bytes.Cut(number, []byte(",")); ok {
		x.scales.add(len(fraction))
		x.isPadded = x.isPadded || bytes.HasSuffix(fraction, []byte("0"))
	}
	x.tally.Add(canonical)
	return x.tally.shapes != shapeText
}

// claim names what a reading assumes, in terms that all columns of a source share.
func (x *reading) claim() string {
	if x.kind == columnar.Decimal {
		return x.notation.Decimal
	}
	return x.notation.Format[:len("%d")]
}

// opposites has the claim that contradicts each.
var opposites = map[string]string{".": ",", ",": ".", "%d": "%m", "%m": "%d"}

// mayBeList reports whether a comma is all that the reading explains, as in 1,2.
func (x *reading) mayBeList() bool {
	return x.notation.Decimal == "," && x.notation.Format == "" && !x.hasPoint
}

// isList reports whether the values are lists, as 3,1 and 3,10 are: a program pads all of its fractions, or none.
func (x *reading) isList(p Punctuation) bool {
	return x.mayBeList() && p.Delimiter == ',' && x.scales.vary && x.isPadded
}

// mayBeIDs reports whether the values are integers of one length, such as 12.345.678.
func (x *reading) mayBeIDs() bool {
	return x.notation.Decimal == "," && x.tally.scale == 0 && !x.lengths.vary && x.earlier.Values == 0
}

// mayBeCodes reports whether the values look like phone numbers, addresses or lists of IDs: integers with
// separators, of which most have the same great number of digits.
func (x *reading) mayBeCodes() bool {
	if x.kind != columnar.Decimal || x.notation.Format != "" || x.tally.scale > 0 {
		return false
	}
	long := x.amounts.sizes[phoneDigits]
	return x.amounts.mayBeCodes(x.earlier) || 5*long >= 4*x.tally.fits
}

// distinct returns the readings that give different values.
func (r *Readings) distinct(p Punctuation) (found []*reading) {
	for _, x := range r.all {
		isSame := slices.ContainsFunc(found, func(other *reading) bool { return other.claim() == x.claim() })
		needsNoDecimal := x.kind == columnar.Decimal && !x.hasPoint && !x.hasComma
		if !isSame && !x.mayBeCodes() && !x.isList(p) && (!needsNoDecimal || x.claim() == p.decimal()) {
			found = append(found, x)
		}
	}
	return found
}

// SettleReadings sets Sample.Readings of each column, given what Readings has found for it. One column can
// prove the decimal separator, or the order of day and month, for the others.
func SettleReadings(columns []columnar.Column, found []*Readings, p Punctuation) {
	proven := map[string]bool{p.decimal(): p.Comma || p.Given}
	mayBeComma := false
	for i, c := range columns {
		switch all := found[i].distinct(p); {
		case len(all) == 0 && c.Type.Scale > 0 && !p.OnlyDates:
			proven[p.decimal()] = true
		case len(all) != 1 || c.Type.Kind != columnar.String:
		case (all[0].mayBeList() || all[0].mayBeIDs()) && p.Delimiter != ';':
			mayBeComma = true
		case all[0].kind != columnar.Decimal || all[0].hasPoint || all[0].hasComma:
			proven[all[0].claim()] = true
		}
	}
	isShown := func(x *reading) bool { return proven[x.claim()] && !proven[opposites[x.claim()]] }

	for i, c := range columns {
		r, all := found[i], found[i].distinct(p)
		if len(all) == 0 {
			continue
		}

		result := &columnar.Readings{Example: r.example}
		switch shown := slices.IndexFunc(all, isShown); {
		case shown >= 0:
			all, result.Proven = all[shown:shown+1], true
		case c.Type.Kind != columnar.String: // such as 1.250, which is also a plain number
			if proven["."] {
				continue
			}
			// A program that pads its fractions never leaves them out. Nor do fractions usually stand among large integers.
			isOdd := r.bareWhole == 3 || r.bareWhole > 0 && r.isPadded
			result.Doubtful = isOdd || mayBeComma || p.Delimiter == ';'
		case len(all) == 1:
			if all[0].mayBeList() && proven["."] {
				continue
			}
			result.Proven = true
		case all[0].kind == columnar.Decimal && p.Delimiter == ',' && !mayBeComma && all[0].hasComma:
			all, result.Proven = all[:1], true // 1,250 in a file with commas
		default:
			result.Doubtful = true
		}

		for _, x := range all {
			sample := x.tally.Sample(false)
			result.Columns = append(result.Columns, columnar.Column{Name: c.Name, Type: x.tally.Type(), Notation: &x.notation, Sample: sample})
		}
		c.Sample.Readings = result
	}
}
