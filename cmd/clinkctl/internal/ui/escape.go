package ui

import (
	"io"
	"os"
	"regexp"
	"strings"

	"golang.org/x/term"

	"github.com/clinkctl/clinkctl/internal/message/shell"
)

// EscapeLine writes control characters, line separators and invalid bytes as Go escapes. Text that
// includes a file or column name then cannot command a terminal or end a line.
func EscapeLine(text string) string { return shell.Escape(text) }

// EscapeLines is EscapeLine for a message of several lines. It indents all but the first, so that a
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
