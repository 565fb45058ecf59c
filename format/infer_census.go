package format

import (
	"bytes"
	"unicode/utf8"

	"github.com/clinkctl/clinkctl/columnar"
)

// Census measures a column's values whatever type they have in common, so that a column whose type
// is already known can be widened for some of them while others are bad rows.
type Census struct {
	extent columnar.Extent
	recent *[256]*columnar.Digits // caches the entries of extent.Numbers in a long column
}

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
	if len(text) > 0 && len(text) <= longest && (text[0] == '-' || text[0]-'0' <= 9) {
		if g, ok := guessNumber(text, false); ok {
			c.add(text, g)
			return
		}
	}
	if len(text) > c.extent.Length {
		c.extent.Length = max(c.extent.Length, utf8.RuneCount(text))
	}
	c.extent.Values++
}

func (c *Census) add(text []byte, g Guess) {
	e := &c.extent
	e.Values++
	if len(text) > e.Length {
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
		e.Min = min(e.Min, n)
		e.Max = max(e.Max, n)
		e.Wide = e.Wide || err != nil
	}
	c.size(g.whole, g.scale).Count++
}

// size finds or adds the entry for numbers with so many digits before and after the point.
func (c *Census) size(whole, scale int) *columnar.Digits {
	if c.recent == nil {
		if c.extent.Values > len(c.recent) {
			c.recent = new([256]*columnar.Digits)
		}
		return c.findSize(whole, scale)
	}
	d := &c.recent[uint8(whole*21+scale)]
	if *d == nil || (*d).Whole != whole || (*d).Scale != scale {
		*d = c.findSize(whole, scale)
	}
	return *d
}

func (c *Census) findSize(whole, scale int) *columnar.Digits {
	for d := c.extent.Numbers; d != nil; d = d.Next {
		if d.Whole == whole && d.Scale == scale {
			return d
		}
	}
	c.extent.Numbers = &columnar.Digits{Whole: whole, Scale: scale, Next: c.extent.Numbers}
	return c.extent.Numbers
}

// Extent returns the measurements.
func (c *Census) Extent() columnar.Extent { return c.extent }

// clone returns a census that counts on independently.
func (c *Census) clone() Census {
	copied := Census{extent: c.extent}
	for next := &copied.extent.Numbers; *next != nil; next = &(*next).Next {
		*next = new(**next)
	}
	return copied
}
