package sqlparse

import "strings"

var escapeLineBreaks = strings.NewReplacer(`\`, `\\`, "\r", `\r`, "\n", `\n`)

// oneLineString returns text as a DuckDB literal without line breaks. The CLI processes lines even
// inside a literal: it drops the CR of a CRLF, and a line that starts with Ctrl-C discards the
// statement so far, which would turn the rest of the value into commands.
func oneLineString(text string) string {
	if !strings.ContainsAny(text, "\r\n") {
		return QuoteString(text)
	}
	return " E" + QuoteString(escapeLineBreaks.Replace(text))
}
