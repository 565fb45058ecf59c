package format

import (
	"bytes"
	"unicode/utf8"

	"github.com/clinkctl/clinkctl/columnar"
)

// Census measures a column's values whatever type they have in common, so that a column whose type
// is already known can be widened for some of them while others are bad rows.
type Census struct{ extent columnar.Extent }

// Add takes a value into account. isNumber says that the text is a JSON number.
func (c *Census) Add(text []byte, isNumber bool) {
	var g Guess
	if isNumber {
		g.AddNumber(text)
	} else {
		g = guess(text)
	}
	c.add(text, g)
}

// addText is Add for a column that is plainly text. It looks only for numbers.
func (c *Census) addText(text []byte) {
	g, ok := Guess{}, false
	if len(text) > 0 && len(text) <= longest && (text[0] == '-' || text[0]-'0' <= 9) {
		g, ok = guessNumber(text, false)
	}
	if !ok {
		g = Guess{shapes: shapeText}
	}
	c.add(text, g)
}

func (c *Census) add(text []byte, g Guess) {
	e := &c.extent
	if e.Values++; len(text) > e.Length {
		e.Length = max(e.Length, utf8.RuneCount(text))
	}
	if g.shapes&^shapesOfNumbers != 0 && g.shapes != shapeText {
		e.Others++
	}
	if g.shapes&shapesOfNumbers == 0 || !g.fitsDecimal() {
		return
	}
	if g.traits&floatSyntax == 0 {
		whole, fraction, _ := bytes.Cut(text, []byte("."))
		text, g.scale = whole, len(bytes.TrimRight(fraction, "0"))
	}
	if g.scale == 0 {
		n, err := columnar.ParseInt64(text)
		e.Min, e.Max, e.Wide = min(e.Min, n), max(e.Max, n), e.Wide || err != nil
	}
	d := e.Numbers
	for d != nil && (d.Whole != g.whole || d.Scale != g.scale) {
		d = d.Next
	}
	if d == nil {
		d = &columnar.Digits{Whole: g.whole, Scale: g.scale, Next: e.Numbers}
		e.Numbers = d
	}
	d.Count++
}

// Extent returns the measurements.
func (c *Census) Extent() columnar.Extent { return c.extent }

// spellings notices when two texts, such as 3.1 and 3.10, are the same number.
type spellings struct {
	lengths map[[maxCodeLength]byte]uint8 // of the first text, by the text without trailing zeros
	differ  bool
}

// These bound the cost of spellings.
const (
	maxCodeLength = 8
	maxCodes      = 2048
)

// add takes a number with a decimal point into account.
func (s *spellings) add(number []byte) {
	if s.differ || len(number) > maxCodeLength {
		return
	}
	var key [maxCodeLength]byte
	copy(key[:], bytes.TrimRight(number, "0"))
	if length, ok := s.lengths[key]; ok {
		s.differ = int(length) != len(number)
	} else if len(s.lengths) < maxCodes {
		s.lengths[key] = uint8(len(number))
	}
}
