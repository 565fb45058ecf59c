package spelling

import (
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
)

// To keep a source's spelling, a value travels as a string whose type records the value's own type in
// Spells. Such a string is always a valid value of that type, and a number has a decimal point, not a comma.

// AsText returns the type of the strings that spell values of a scalar type.
func AsText(t columnar.Type) columnar.Type {
	t.Spells = t.Kind
	t.Kind = columnar.String
	return t
}

// ValueType is the inverse of AsText. It returns any other type unchanged.
func ValueType(t columnar.Type) columnar.Type {
	if t.Spells != 0 {
		t.Kind = t.Spells
		t.Spells = 0
	}
	return t
}

// Parser parses the strings of types that AsText has returned. It is not safe for concurrent use.
type Parser struct{ value columnar.Vector }

// Parse returns a vector of ValueType(t) with one value. It is valid until the next call.
func (p *Parser) Parse(t columnar.Type, text []byte) (*columnar.Vector, error) {
	t = ValueType(t)
	p.value.Reset(t)
	return &p.value, Parse(&p.value, t, text)
}

// AppendCanonical appends the text that package columnar writes for a value.
func (p *Parser) AppendCanonical(dst []byte, t columnar.Type, text []byte) ([]byte, error) {
	v, err := p.Parse(t, text)
	if err != nil {
		return dst, err
	}
	return v.Append(dst, ValueType(t), 0)
}

// IsNonFinite reports whether a valid value of a kind is NaN or an infinity.
func IsNonFinite(k columnar.Kind, text []byte) bool {
	return k == columnar.Float64 && text[len(text)-1] > '9'
}

// AppendJSON appends a valid boolean or finite number with the changes that JSON requires: TRUE
// becomes true, .5 becomes 0.5, and 5. becomes 5.
func AppendJSON(dst []byte, k columnar.Kind, text []byte) []byte {
	if k == columnar.Bool {
		for _, letter := range text {
			dst = append(dst, letter|0x20)
		}
		return dst
	}

	digits := text
	if text[0] == '-' {
		dst = append(dst, '-')
		digits = text[1:]
	}
	if digits[0] == '.' {
		dst = append(dst, '0')
	}

	point := slices.Index(digits, '.') // a number is too short for bytes.IndexByte to be faster
	rest := digits[point+1:]
	lacksFraction := len(rest) == 0 || rest[0] > '9'
	if point >= 0 && lacksFraction {
		return append(append(dst, digits[:point]...), rest...)
	}
	return append(dst, digits...)
}
