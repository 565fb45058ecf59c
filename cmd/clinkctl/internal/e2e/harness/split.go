package harness

import (
	"strconv"
	"strings"
)

// splitWords returns the words of a command line that was written with shell.Quote, or nil for an empty line. It
// removes quotes and expands nothing. An unclosed quote extends to the end of the line.
func splitWords(line string) (words []string) {
	for {
		line = strings.TrimLeft(line, " ")
		if line == "" {
			return words
		}

		var word strings.Builder
		for line != "" && line[0] != ' ' {
			var part string
			part, line = cutPart(line)
			word.WriteString(part)
		}
		words = append(words, word.String())
	}
}

// cutPart returns the value of the quoted text or single character that starts a line, and the rest.
func cutPart(line string) (part, rest string) {
	switch {
	case line[0] == '\'' || line[0] == '"':
		part, rest, _ = strings.Cut(line[1:], line[:1])
		return part, rest
	case strings.HasPrefix(line, "$'"):
		return cutEscaped(line[2:])
	case line[0] == '\\' && len(line) > 1:
		return line[1:2], line[2:]
	}
	return line[:1], line[1:]
}

// cutEscaped is cutPart for the text that follows $'.
func cutEscaped(line string) (part, rest string) {
	var value []byte
	for line != "" && line[0] != '\'' {
		char := line[0]
		tail := line[1:]

		// Quote escapes single bytes, and never writes \u.
		if r, _, after, err := strconv.UnquoteChar(line, '\''); char == '\\' && err == nil {
			char = byte(r)
			tail = after
		}

		value = append(value, char)
		line = tail
	}
	return string(value), strings.TrimPrefix(line, "'")
}
