package harness

import (
	"strings"
)

// FlagsAfter returns the first flags that follow a text in a command's output, each with its value, as a
// shell reads them.
func (r Result) FlagsAfter(text string) (flags []string) {
	r.t.Helper()
	_, rest, _ := strings.Cut(r.Out+r.Err, text)
	line, _, _ := strings.Cut(rest, "\n")
	start := strings.Index(line, "--")
	if start < 0 {
		r.t.Fatalf("no flag after %q in:\n%s%s", text, r.Out, r.Err)
	}

	words := splitWords(line[start:])
	for len(words) > 1 && strings.HasPrefix(words[0], "--") {
		flags = append(flags, words[0], strings.TrimRight(words[1], `",`)) // the end of a logged message, or of a clause
		words = words[2:]
	}
	return flags
}
