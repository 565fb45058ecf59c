package xlsx

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf16"

	"github.com/clinkctl/clinkctl/internal/text/textinput"
)

// content is what a cell or a shared string contains.
type content struct {
	value, formula       string
	hasValue, hasFormula bool
	fills                string // the range of an array formula, whose other cells have only a value
}

// readContent consumes the current element. It joins runs of rich text, without phonetic guides.
func readContent(d *xml.Decoder) (c content, _ error) {
	var value, formula []byte
	var inValue, inFormula bool
	for depth := 1; depth > 0; {
		token, err := d.Token()
		switch t := token.(type) {
		case xml.StartElement:
			if t.Name.Local == "rPh" {
				err = d.Skip()
				break
			}
			depth++
			if t.Name.Local == "is" { // some writers put the text in v as well
				value = nil
			}
			inValue = t.Name.Local == "v" || t.Name.Local == "t"
			c.hasValue = c.hasValue || inValue
			inFormula = t.Name.Local == "f"
			c.hasFormula = c.hasFormula || inFormula
			if inFormula && attribute(t, "t") != "shared" {
				c.fills = attribute(t, "ref")
			}
		case xml.EndElement:
			depth--
			inValue, inFormula = false, false
		case xml.CharData:
			if inValue {
				value = append(value, t...)
			} else if inFormula {
				formula = append(formula, t...)
			}
		}
		if err != nil {
			return c, err
		}
	}
	c.value, c.formula = string(value), string(formula)
	return c, nil
}

// field returns the CSV field of a cell.
func (s *sheet) field(e xml.StartElement, c content) (string, error) {
	kind, value := attribute(e, "t"), strings.TrimSpace(c.value)
	switch {
	case c.hasValue && (kind == "str" || kind == "inlineStr"):
		return textField(c.value), nil
	case c.hasFormula && value == "":
		return uncached(s.at), nil
	case value == "":
		return "", nil
	case kind == "s":
		i, err := strconv.Atoi(value)
		if err != nil || i < 0 || i >= len(s.strings) {
			return "", fmt.Errorf("shared string %.20q is missing", value)
		}
		return s.strings[i], nil
	case kind == "b":
		truth, err := strconv.ParseBool(value)
		return strconv.FormatBool(truth), err
	case kind == "e":
		return textinput.ErrorCell + textinput.EscapeCell(value), nil
	case kind == "d": // ISO 8601
		return textField(value), nil
	}
	n, err := s.styles.format(cmp.Or(attribute(e, "s"), "0"))
	if s.decimals[s.at.column] == nil {
		s.decimals[s.at.column] = &decimals{}
	}
	s.decimals[s.at.column].add(n)
	s.hasInstants = s.hasInstants || n.utc
	if !c.hasFormula || n.date || n.clock || n.elapsed {
		return n.field(value, s.Properties.Date1904), err
	}
	mark := textinput.FormulaMark
	if m := columnSum.FindStringSubmatch(c.formula); m != nil && (m[1] == "" || fmt.Sprint(m[1], s.at.row) == s.at.String()) {
		mark = textinput.TotalMark
	}
	return `\` + string(mark) + n.field(withoutNoise(value), s.Properties.Date1904), err
}

// columnSum matches the sum of a range, whose first column it captures, or the total of a table.
var columnSum = regexp.MustCompile(`^(?:SUM\(|SUBTOTAL\((?:10)?9,)\$?([A-Z]+)\$?\d+:|^SUBTOTAL\(109,\w*\[`)

// codeUnits matches the escapes of ST_Xstring, such as _x000D_ for a carriage return.
var codeUnits = regexp.MustCompile(`(_x[0-9A-Fa-f]{4}_)+`)

func textField(text string) string {
	if strings.Contains(text, "_x") {
		text = codeUnits.ReplaceAllStringFunc(text, func(escapes string) string {
			var units []uint16
			for ; escapes != ""; escapes = escapes[len("_x0000_"):] {
				unit, _ := strconv.ParseUint(escapes[2:6], 16, 16) // the pattern has checked it
				units = append(units, uint16(unit))
			}
			return string(utf16.Decode(units))
		})
	}
	if _, err := strconv.ParseFloat(strings.TrimSpace(text), 64); err == nil {
		return `\` + string(textinput.TextMark) + textinput.EscapeCell(text)
	}
	return textinput.EscapeCell(text)
}
