package csv

import "strings"

// asText puts an apostrophe before a string that a spreadsheet would evaluate as a formula, if the
// excel option is set. Quoting does not prevent evaluation.
func (d *dialect) asText(text []byte) []byte {
	if !d.excel {
		return text
	}
	for _, c := range text {
		if strings.IndexByte("=+-@\t\r\n", c) >= 0 {
			return append([]byte{'\''}, text...)
		}
		if c != ' ' { // an import may trim spaces
			break
		}
	}
	return text
}
