package ui

import (
	"io"
	"os"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/term"
)

// EscapeLine writes control characters, line separators and invalid bytes as Go escapes. Text that
// includes a file or column name then cannot command a terminal or end a line.
func EscapeLine(text string) string {
	var escaped strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		char := text[:size]
		if unicode.In(r, unicode.Cc, unicode.Zl, unicode.Zp) || r == utf8.RuneError && size == 1 || r == 0xfffe || r == 0xffff {
			char = strings.Trim(strconv.Quote(char), `"`)
		}
		escaped.WriteString(char)
		text = text[size:]
	}
	return escaped.String()
}

// EscapeLines is escapeLine for a message of several lines. It indents all but the first, so that a
// newline in a name cannot forge a message or a suggested command.
func EscapeLines(text string) string {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		lines[i] = EscapeLine(strings.TrimPrefix(line, "\t"))
	}
	return strings.Join(lines, "\n  ")
}

// EscapeData is EscapeLine for rows of data, whose tabs and line ends it keeps.
func EscapeData(text string) string {
	return withinField.ReplaceAllStringFunc(strings.ReplaceAll(text, "\r\n", "\n"), EscapeLine)
}

var withinField = regexp.MustCompile(`[^\t\n]+`)

// IsTerminal reports whether w is a terminal of any kind.
func IsTerminal(w io.Writer) bool {
	f, isFile := w.(*os.File)
	return isFile && term.IsTerminal(int(f.Fd()))
}
