package format

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
)

// Names counts the names that inference keeps, those of structs' fields included, so that they do not fill the memory. The zero
// Names has none.
type Names struct{ kept int }

const (
	maxKept = 16 << 20 // bytes of names, with nameCost for each
	// nameCost is how many bytes are kept of a column beside its name, about.
	nameCost = 256
)

// Add tells whether there is room for one more name.
func (n *Names) Add(name string) bool {
	if n.kept > maxKept-nameCost-len(name) {
		return false
	}
	n.kept += nameCost + len(name)
	return true
}

// TooMany is the error of a column whose name, at that offset, there is no room for.
func TooMany(at int64, name string) *DataError {
	return &DataError{Offset: at, Start: at, Value: name, Reason: advice.Plain("exceeds the maximum number of inferred columns"), Advice: advice.Plain("declare the columns")}
}

// AdviceKeys is the fix for JSON whose keys are data.
const AdviceKeys = "turn the keys into rows with jq -c 'to_entries[]', or declare the columns that you need"

// Guess infers a column's type from its values as they are written. It falls back to String if a
// value may be a code, or if no other type holds all the values.
//
// The zero Guess has seen no value. NULL is none. In whatever order values are added and guesses merged, the outcome is the same.
type Guess struct {
	shapes  shapes
	whole   int // most digits that a number has before its point, but for a single 0
	scale   int // most digits that a number has after it
	traits  traits
	nanos   bool // a time has more than six fractional digits
	distant bool // a timestamp is outside the range of nanoseconds
}

// shapes is a set of what texts look like.
type shapes uint16

const (
	shapeBool shapes = 1 << iota
	shapeInt64
	shapeWide    // an integer beyond int64
	shapeDecimal // digits with a point
	shapeNonFinite
	shapeDate
	shapeTime
	shapeTimestamp
	shapeTimestampTZ
	shapeText // all else; it is with no other one

	shapesOfIntegers = shapeInt64 | shapeWide
	shapesOfNumbers  = shapesOfIntegers | shapeDecimal | shapeNonFinite
)

const (
	// longest is the most bytes of a text that is not only a text: a sign, "0.", and all digits of a decimal.
	longest = 1 + 2 + columnar.MaxPrecision
	// room is how many digits before the point a narrow decimal has beyond those that were seen: the values that follow can be a thousand
	// times larger.
	room = 3
)

// Add takes a value into account. It does not keep the text.
func (g *Guess) Add(text []byte) {
	if g.shapes != shapeText {
		g.Merge(guess(text))
	}
}

// AddNumber is like Add for a text that is known to be a number, so that 12E3 is not a code.
func (g *Guess) AddNumber(text []byte) {
	o, ok := guessNumber(text, true)
	if !ok || len(text) > longest {
		o = Guess{shapes: shapeText}
	} else if o.shapes == shapeNonFinite {
		o.shapes = shapeDecimal
	} else if _, ok := guessNumber(text, false); !ok {
		o.traits |= floatOnly // Keeps rejects it in a decimal column
	}
	g.Merge(o)
}

func (g Guess) fitsDecimal() bool {
	return g.traits&floatOnly == 0 && g.whole+g.scale <= columnar.MaxPrecision
}

// Merge takes into account all values that o has seen.
func (g *Guess) Merge(o Guess) {
	g.shapes |= o.shapes
	g.traits |= o.traits
	g.nanos, g.distant = g.nanos || o.nanos, g.distant || o.distant
	g.whole = max(g.whole, o.whole)
	g.scale = max(g.scale, o.scale)
	alike := g.shapes&(g.shapes-1) == 0 || g.shapes&^shapesOfNumbers == 0
	if !alike || g.nanos && g.distant || g.traits&inexact != 0 && !g.fitsDecimal() {
		*g = Guess{shapes: shapeText}
	}
}

// Type gives the type that holds all values seen, a decimal with no digit more than they have. Where there is none, it has the Kind 0.
// A float64 carries the precision and scale of the decimal that would also hold the values, if
// there is one, for jobs whose column is already a decimal. Room removes them.
func (g Guess) Type() columnar.Type {
	if g.nanos {
		g.nanos = false
		return columnar.Type{Kind: g.Type().Kind.Nanos()}
	}
	switch g.shapes {
	case shapeBool:
		return columnar.Type{Kind: columnar.Bool}
	case shapeInt64:
		return columnar.Type{Kind: columnar.Int64}
	case shapeDate:
		return columnar.Type{Kind: columnar.Date}
	case shapeTime:
		return columnar.Type{Kind: columnar.Time}
	case shapeTimestamp:
		return columnar.Type{Kind: columnar.Timestamp}
	case shapeTimestampTZ:
		return columnar.Type{Kind: columnar.TimestampTZ}
	case shapeText, shapeNonFinite:
		return columnar.Type{Kind: columnar.String}
	case 0:
		return columnar.Type{}
	}
	t := columnar.Type{Kind: columnar.String}
	if g.fitsDecimal() {
		t = columnar.Type{Kind: columnar.Decimal, Precision: g.whole + g.scale, Scale: g.scale}
	}
	if g.isFloat() {
		t.Kind = columnar.Float64
	}
	return t
}

// scales are how many digits decimals have after the point that are to be of one type every day: those of money, of rates and places, and
// of floats that were written as text.
var scales = []int{4, 9, 20}

// Unseen tells whether a Sampler has seen nothing that a type's values hold: none but NULL, empty lists or empty objects.
func Unseen(t columnar.Type) bool { return t.Kind == 0 || t.Kind.Nested() && len(t.Fields) == 0 }

// Room makes the type of a column of what a Sampler has seen. Decimals have room for values to come. steady is for files that say what types
// they have, and are read together: then there is room after the point, too. Of what is Unseen, NULL is taken for text, and what lists and
// objects hold for any JSON.
func Room(t columnar.Type, steady bool) columnar.Type {
	switch {
	case t.Kind == 0:
		return columnar.Type{Kind: columnar.String}
	case t.Kind == columnar.Float64:
		return columnar.Type{Kind: columnar.Float64}
	case Unseen(t):
		return columnar.Type{Kind: columnar.JSON}
	}
	t.Fields = slices.Clone(t.Fields)
	for i := range t.Fields {
		t.Fields[i].Type = Room(t.Fields[i].Type, steady)
	}
	if t.Kind != columnar.Decimal {
		return t
	}
	whole := t.Precision - t.Scale
	if i := slices.IndexFunc(scales, func(n int) bool { return n >= t.Scale }); steady && i >= 0 && t.Scale > 0 {
		t.Scale = min(scales[i], columnar.MaxPrecision-whole)
	}
	t.Precision = columnar.Narrow
	if t.Scale == 0 || whole+room+t.Scale > columnar.Narrow {
		t.Precision = columnar.MaxPrecision
	}
	return t
}

// AdviceNumber is the advice for a text that is no value of a type: where that holds numbers, and the text is one, to declare the type that
// holds both. It also names the type or notation that would read a date or time; else it is other.
func AdviceNumber(t columnar.Type, text []byte, other string) string {
	return AdviseType(t, text, advice.Plain(other)).String()
}

// guess is the Guess of one text.
func guess(text []byte) Guess {
	if len(text) == 0 || len(text) > longest {
		return Guess{shapes: shapeText}
	}
	if g, ok := guessNumber(text, false); ok {
		return g
	}
	if parses(columnar.ParseBool(text)) {
		return Guess{shapes: shapeBool}
	}
	g := guessTime(text)
	if g.shapes == shapeTimestamp || g.shapes == shapeTimestampTZ {
		year := string(text[:4])
		g.distant = countDigits(text) == 4 && (year <= "1677" || year >= "2262")
	}
	return g
}

// Keeps tells whether inference would take a text, of which the type makes a value, for one of the type: what it would not, such as
// 007 among integers, would not be given back as it is written.
func Keeps(t columnar.Type, text []byte) bool {
	switch t.Kind {
	case columnar.Int64, columnar.Decimal, columnar.Float64:
		return keepsNumber(t.Kind, text)
	case columnar.Bool:
		return len(text) >= len("true")
	}
	return true
}

// isPlain tells whether a number has only digits around an optional point, and no leading zeros or -0.
func isPlain(number []byte) bool {
	body := bytes.TrimPrefix(number, minus)
	whole := countDigits(body)
	if whole == 0 || body[0] == '0' && whole > 1 || len(body) < len(number) && isZero(body) {
		return false
	}
	rest := body[whole:]
	return len(rest) == 0 || rest[0] == '.' && len(rest) > 1 && countDigits(rest[1:]) == len(rest)-1
}

var minus = []byte{'-'}

// RefuseKept is the refusal of a text that Keeps is false of.
func RefuseKept(t columnar.Type) columnar.Refusal {
	what := "leading zeros, a plus sign, -0 or an exponent"
	if t.Kind == columnar.Float64 {
		what = "leading zeros, a plus sign or some digits"
	} else if t.Kind != columnar.Int64 && t.Kind != columnar.Decimal {
		what = "its formatting"
	}
	return columnar.Refusal(fmt.Sprintf("does not match the format of the values that %s was inferred from: %s would be lost", t, what))
}

// LosesSpelling completes the error about a value whose spelling an inferred type would lose.
func LosesSpelling(e *DataError) *DataError {
	e.Cause = cause.LostSpelling
	e.Advice = advice.Textf("declare the columns, or increase %s", advice.Key("sample_rows"))
	return e
}

func parses[V any](_ V, err error) bool { return err == nil }

// countDigits counts the digits that a text begins with.
func countDigits(text []byte) int {
	n := 0
	for n < len(text) && text[n]-'0' <= 9 {
		n++
	}
	return n
}

// isZero tells whether a number without sign is 0.
func isZero(number []byte) bool {
	for _, c := range number {
		if c != '0' && c != '.' {
			return false
		}
	}
	return true
}

// ParseInstant reads a timestamp of RFC 3339 or PostgreSQL with at most six fractional digits, as microseconds since
// 1970. Nearly all timestamps with an offset are written so, and inference takes each for a timestamptz.
func ParseInstant(text []byte) (micros int64, ok bool) {
	const least, most = len("2006-01-02T15:04:05"), len("2006-01-02T15:04:05.999999")
	if len(text) <= least {
		return 0, false
	}

	zone := len(text) - len("+07:00")
	switch isSign := func(at int) bool { return text[at] == '+' || text[at] == '-' }; {
	case text[len(text)-1] == 'Z':
		zone = len(text) - len("Z")
	case isSign(len(text) - len("+07")): // as PostgreSQL writes it
		zone = len(text) - len("+07")
	case !isSign(zone) || text[zone+3] != ':':
		return 0, false
	}
	if zone < least || zone > most || text[zone-1] == ' ' {
		return 0, false
	}

	micros, err := columnar.ParseTimestampTZ(text)
	return micros, err == nil
}

// guessTime is guess for dates, times and timestamps.
func guessTime(text []byte) Guess {
	switch {
	case parses(columnar.ParseDate(text)):
		return Guess{shapes: shapeDate}
	case parses(columnar.ParseTimestamp(text)):
		return Guess{shapes: shapeTimestamp}
	}
	if _, ok := ParseInstant(text); ok {
		return Guess{shapes: shapeTimestampTZ}
	}

	text, kind := spelling.Temporal(nil, text, false)
	g, ok := Guess{}, false
	switch kind {
	case columnar.Date:
		g.shapes, ok = shapeDate, parses(columnar.ParseDate(text))
	case columnar.Time:
		g.shapes, ok = shapeTime, parses(columnar.ParseTime(text))
	case columnar.Timestamp:
		g.shapes, ok = shapeTimestamp, parses(columnar.ParseTimestamp(text))
	case columnar.TimestampTZ:
		g.shapes, ok = shapeTimestampTZ, parses(columnar.ParseTimestampTZ(text))
	}
	if g.nanos = !ok; g.nanos && !(kind.Nanos().IsNanos() && parses(columnar.ParseNanos(text, kind.Nanos()))) {
		return Guess{shapes: shapeText}
	}
	return g
}
