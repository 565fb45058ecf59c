package shell

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func TestSplitInvertsQuote(t *testing.T) {
	pieces := []string{"a", " ", "'", `"`, `\`, "$", "$'", "\n", "\x01", "\xff", "é", "\u2028", "--state", `\x41`}
	random := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		var words, quoted []string
		for range 1 + random.IntN(3) {
			word := ""
			for range random.IntN(5) {
				word += pieces[random.IntN(len(pieces))]
			}
			words = append(words, word)
			quoted = append(quoted, Quote(word))
		}

		line := strings.Join(quoted, " ")
		if got := Split(line); !slices.Equal(got, words) {
			t.Fatalf("Split(%s) = %q, want %q", line, got, words)
		}
	}
}
