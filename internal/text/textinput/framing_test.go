package textinput

import (
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/iotest"

	"golang.org/x/text/transform"
)

// Single bytes never take the path that copies eight at a time.
func TestJSONLinesDoNotDependOnReads(t *testing.T) {
	pieces := []string{`"key":`, `"a long text, with spaces"`, `"}]{["`, `"\\"`, `"\""`, `"é_^~|;=\u007b"`, "12345.678,", " ", "\t", "\r\n    ",
		`{"a":[1,2]}`, "},{", "\xa2\xdb\xfd\x7f"}
	damage := []string{`"`, `\`, "\n", "{", "]", "\x00"}
	convert := func(r io.Reader) string {
		lines, err := io.ReadAll(transform.NewReader(r, JSONArray.Lines()))
		return fmt.Sprintf("%q, %v", lines, err)
	}

	random := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		var text strings.Builder
		text.WriteString("[{")
		for range random.IntN(1000) {
			from := pieces
			if random.IntN(1000) == 0 {
				from = damage
			}
			text.WriteString(from[random.IntN(len(from))])
		}
		text.WriteString("}]")

		got := convert(strings.NewReader(text.String()))
		if want := convert(iotest.OneByteReader(strings.NewReader(text.String()))); got != want {
			t.Fatalf("%q:\ngot  %s\nwant %s", text.String(), got, want)
		}
	}
}

func BenchmarkJSONArrayLines(b *testing.B) {
	const object = `{"id": 123456, "name": "Ada Lovelace", "at": "2026-11-30T01:02:03Z", "tags": ["new", "gift"], "price": 12.5}`
	text := "[" + strings.Repeat(object+",\n", 10_000) + object + "]"
	b.SetBytes(int64(len(text)))
	for b.Loop() {
		if _, err := io.Copy(io.Discard, transform.NewReader(strings.NewReader(text), JSONArray.Lines())); err != nil {
			b.Fatal(err)
		}
	}
}
