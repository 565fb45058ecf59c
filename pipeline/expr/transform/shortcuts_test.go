package transform

import (
	"encoding/json"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func randomText(random *rand.Rand, most int, pieces ...string) []byte {
	var text []byte
	for range random.IntN(most + 1) {
		text = append(text, pieces[random.IntN(len(pieces))]...)
	}
	return text
}

func TestClassPatternAgreesWithRegexp(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, source := range []string{`\d`, `\D+`, `\s+`, `[^a-z]`, `(?i)[^a-k]+`, `\pL+`, `é`, `-+`, `a|1`, `\x{fffd}`, `(?:\d)+`} {
		p, re := parseClassPattern(source), regexp.MustCompile(source)
		if p == nil {
			t.Fatalf("%s is not recognized", source)
		}

		for range 500 {
			text := randomText(random, 8, "a", "K", "\u212a", "1", "2", "-", " ", "\n", "é", "😀", "\xc3", "\ufffd")
			all, first := p.appendMatches(nil, text, true), p.appendMatches(nil, text, false)
			if !slices.Equal(all, slices.Concat(re.FindAllIndex(text, -1)...)) || !slices.Equal(first, re.FindIndex(text)) {
				t.Fatalf("%s in %q: got %v, and %v first", source, text, all, first)
			}
		}
	}

	for _, source := range []string{`\d*`, `\d+?`, `(?U)\d+`, `(\d)`, `(?i)k`, `ab`, `^\d`, `.`, ``} {
		if parseClassPattern(source) != nil {
			t.Errorf("%s is taken for a class", source)
		}
	}
}

func TestJSONDocumentAgreesWithStandardLibrary(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	const whole = `{"a": [1, {"b": "x\n"}, -2.5e3], "\u0061": null,` + "\n" + `"é": true}`
	var d jsonDocument
	for range 20_000 {
		at := random.IntN(len(whole))
		inserted := randomText(random, 2, `"`, `\`, `\ud83d`, `\ude00`, "{", "}", "[", "]", ",", ":", " ", "0", "e", "NaN", "\x00", "\xff", "\t")
		text := slices.Concat([]byte(whole[:at]), inserted, []byte(whole[at+random.IntN(2):]))
		if got := d.read(text, []pathStep{{key: "a"}, {index: -2}, {key: "b"}}); got != validJSON(text) {
			t.Fatalf("%q is valid: %v", text, got)
		}
	}

	for want, path := range map[string][]pathStep{
		`"x\n"`: {{key: "a"}, {index: -2}, {key: "b"}}, `1`: {{key: "a"}, {index: -3}}, `-2.5e3`: {{key: "a"}, {index: 2}}, `true`: {{key: "é"}},
	} {
		var got json.RawMessage
		if !d.read([]byte(whole), path) || d.found < 0 || json.NewDecoder(strings.NewReader(whole[d.found:])).Decode(&got) != nil || string(got) != want {
			t.Errorf("%v: got %s, want %s", path, got, want)
		}
	}
	for _, path := range [][]pathStep{{{key: "a"}, {index: -4}}, {{key: "a"}, {index: 3}}, {{index: 0}}, {{key: "a"}, {key: "b"}}} {
		if !d.read([]byte(whole), path) || d.found >= 0 {
			t.Errorf("%v is found at %d", path, d.found)
		}
	}
}
