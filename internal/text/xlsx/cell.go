package xlsx

import (
	"bytes"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf16"

	"github.com/clinkctl/clinkctl/internal/text/textinput"
)

// content is what a cell or a shared string contains. Its buffers are reused.
type content struct {
	kind, style          []byte // the attributes t and s
	value, formula       []byte
	hasValue, hasFormula bool
	fills                []byte // the range of an array formula, whose other cells have only a value
}

// read consumes the current element. It joins runs of rich text, without phonetic guides.
func (c *content) read(e *scanner) error {
	c.kind = append(c.kind[:0], e.attribute("t")...)
	c.style = append(c.style[:0], e.attribute("s")...)
	c.value, c.formula = c.value[:0], c.formula[:0]
	c.hasValue, c.hasFormula = false, false
	c.fills = c.fills[:0]

	var inValue, inFormula bool
	for depth := 1; depth > 0; {
		t, err := e.scan()
		switch t {
		case startToken:
			if e.is("rPh") {
				err = e.skip()
				break
			}
			depth++
			if e.is("is") { // some writers put the text in v as well
				c.value = c.value[:0]
			}
			inValue = e.is("v") || e.is("t")
			c.hasValue = c.hasValue || inValue
			inFormula = e.is("f")
			c.hasFormula = c.hasFormula || inFormula
			if inFormula && string(e.attribute("t")) != "shared" {
				c.fills = append(c.fills[:0], e.attribute("ref")...)
			}
		case endToken:
			depth--
			inValue, inFormula = false, false
		case textToken:
			if inValue {
				c.value = append(c.value, e.text...)
			} else if inFormula {
				c.formula = append(c.formula, e.text...)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// cell returns the current cell. Its field is valid until the next call.
func (s *sheet) cell(c *content) (cell, error) {
	value := bytes.TrimSpace(c.value)
	field := s.field[:0]
	var err error

	switch {
	case c.hasValue && (string(c.kind) == "str" || string(c.kind) == "inlineStr"):
		field = appendText(field, c.value)
	case c.hasFormula && len(value) == 0:
		field = append(field, uncached(s.at)...)
	case len(value) == 0:
	case string(c.kind) == "s":
		i, err := parseInt(value)
		if err != nil || i < 0 || i >= s.strings.len() {
			return cell{}, fmt.Errorf("shared string %.20q is missing", value)
		}
		return cell{position: s.at, field: s.strings.field(i), shared: i + 1}, nil
	case string(c.kind) == "b":
		var truth bool
		truth, err = strconv.ParseBool(string(value))
		field = strconv.AppendBool(field, truth)
	case string(c.kind) == "e":
		field = append(field, textinput.ErrorCell...)
		field = textinput.AppendCell(field, value)
	case string(c.kind) == "d": // ISO 8601
		field = appendText(field, value)
	default:
		field, err = s.appendNumber(field, c, value)
	}

	s.field = field
	return cell{position: s.at, field: field}, err
}

// appendNumber appends the field of the current cell, which stores a number, and tallies its format.
func (s *sheet) appendNumber(dst []byte, c *content, stored []byte) ([]byte, error) {
	n, err := s.styles.format(c.style)
	if err != nil {
		return nil, err
	}
	s.currentColumn().decimals.add(n)
	s.hasInstants = s.hasInstants || n.utc

	if c.hasFormula && !n.isTemporal() {
		mark := byte(textinput.FormulaMark)
		if sumsColumn(c.formula, s.at) {
			mark = textinput.TotalMark
		}
		dst = append(dst, '\\', mark)
		stored = withoutNoise(stored)
	}
	return n.appendField(dst, stored, s.Properties.Date1904), nil
}

// columnSum matches the sum of a range, whose first column it captures, or the total of a table.
var columnSum = regexp.MustCompile(`^(?:SUM\(|SUBTOTAL\((?:10)?9,)\$?([A-Z]+)\$?\d+:|^SUBTOTAL\(109,\w*\[`)

// sumsColumn reports whether the formula of a cell sums the cell's own column.
func sumsColumn(formula []byte, at position) bool {
	m := columnSum.FindSubmatch(formula)
	return m != nil && (len(m[1]) == 0 || string(m[1])+strconv.Itoa(int(at.row)) == at.String())
}

// codeUnits matches the escapes of ST_Xstring, such as _x000D_ for a carriage return.
var codeUnits = regexp.MustCompile(`(_x[0-9A-Fa-f]{4}_)+`)

// appendText appends the field for a string.
func appendText(dst, text []byte) []byte {
	if bytes.Contains(text, []byte("_x")) {
		text = codeUnits.ReplaceAllFunc(text, func(escapes []byte) []byte {
			var units []uint16
			for ; len(escapes) > 0; escapes = escapes[len("_x0000_"):] {
				unit, _ := strconv.ParseUint(string(escapes[2:6]), 16, 16) // the pattern has checked it
				units = append(units, uint16(unit))
			}
			return []byte(string(utf16.Decode(units)))
		})
	}

	if isFloat(text) {
		dst = append(dst, '\\', textinput.TextMark)
	}
	return textinput.AppendCell(dst, text)
}

// isFloat reports whether a text is a number, apart from surrounding spaces.
func isFloat(text []byte) bool {
	text = bytes.TrimSpace(text)

	// ParseFloat allocates its error, so most words are ruled out first. It accepts Inf and NaN.
	if len(text) == 0 || strings.IndexByte("0123456789+-.iInN", text[0]) < 0 {
		return false
	}
	_, err := strconv.ParseFloat(string(text), 64)
	return err == nil
}
