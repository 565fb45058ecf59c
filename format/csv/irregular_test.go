package csv

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"golang.org/x/text/transform"
	"pgregory.net/rapid"
)

// With loose quotes, the fast splitter finds the ends that the scanner does.
func TestLooseQuotesSplit(t *testing.T) {
	s := mustNew(t, options{"delimiter": "tab"}).Below(nil, true).(*Format).splitter
	rapid.Check(t, func(t *rapid.T) {
		whole := rapid.SliceOfN(rapid.SampledFrom([]byte("\"\"\n\n\t\ra")), 0, 40).Draw(t, "text")
		for cut := range len(whole) + 1 {
			b, last := whole[:cut], 0
			for end := s.slowEnd(b, 0); end > 0; end = s.slowEnd(b, last) {
				for at := last + 1; at <= end; at++ {
					if got := s.After(b, at); got != end {
						t.Fatalf("%q: After(%d) = %d, want %d", b, at, got, end)
					}
				}
				last = end
			}
			if end, _ := s.Rows(b, 100); s.Last(b) != last || end != last {
				t.Fatalf("%q: Last = %d, Rows = %d, want %d", b, s.Last(b), end, last)
			}
		}
	})
}

func TestLineEnds(t *testing.T) {
	f := mustNew(t, options{"mixed_line_ends": true, "escape": `\`})
	for text, want := range map[string]string{
		"a\rb\r\nc\n\r":          "a\nb\r\nc\n\n",
		"\"a\r\"\"\r\",\"\r\"\r": "\"a\r\"\"\r\",\"\r\"\n",
		"5\" title\ra\\\rb\r":    "5\" title\na\\\rb\n",
	} {
		got, err := io.ReadAll(transform.NewReader(iotest.OneByteReader(strings.NewReader(text)), f.LineEnds()))
		if err != nil || string(got) != want {
			t.Errorf("%q: got %q, %v; want %q", text, got, err, want)
		}
	}
}

func TestUnescapeDump(t *testing.T) {
	for _, c := range []struct{ dump, text, want string }{
		{postgresDump, `\b\f\n\r\t\v\\\q`, "\b\f\n\r\t\v\\q"},
		{postgresDump, `\1011\7\x4a\x4Bc\xg\8`, "A1\aJKcxg8"},
		{mysqlDump, `\01\Z\f\x41\\n`, "\x001\x1afx41\\n"},
	} {
		if got := mustNew(t, options{"dump": c.dump}).unescapeDump([]byte(c.text)); string(got) != c.want {
			t.Errorf("%s %s: got %q, want %q", c.dump, c.text, got, c.want)
		}
	}
}

// Files that only resemble the irregular ones are read as before.
func TestDetectLeavesRegularFiles(t *testing.T) {
	for _, text := range []string{
		"a,b\n1,\"x\ry\"\n", "a,b\n1,x\ry\n", "a,b,c\n1,Smith, J,\n2,x,\n", "a,b\n-,-\nx,y\n", "a,b\nNA,NA\n1,2\n3,4\n", "a,b\nx,1\nTotally,2\n",
		"a\tb\n1\t\"x\ny\"\n", "a\tb\n1\t\"x\"\n2\t\"y\"\n3\t\"z\"!\n", "\"a\"\t\"b\"\n1\t\"x\"!\n", "a\tb\n1\tD:\\temp\\new\n", "# id,n\n1,2\n",
	} {
		got := detect(t, nil, text)
		delete(got.Options, "delimiter")
		if len(got.Options)+len(got.Warnings) > 0 {
			t.Errorf("%q: got %v", text, got)
		}
	}
}
