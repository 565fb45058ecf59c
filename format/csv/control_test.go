package csv

import (
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/format/formattest"
)

func TestEscapedDelimiters(t *testing.T) {
	for text, want := range map[string]string{
		`\001`: "\x01", `\1`: "\x01", `\x01`: "\x01", `\u0001`: "\x01", "^A": "\x01", "^a": "\x01", `\x1F`: "\x1f", `\037`: "\x1f", "^_": "\x1f",
		"^?": "\x7f", `\011`: "\t", `\t`: "\t", "^": "^", `\`: `\`, "\x01": "\x01",
		`\0`: "", "^@": "", `\x0a`: "", "^M": "", `\x41`: "", `\xfe`: "", `\401`: "", `\x1`: "", "^1": "", `\001\001`: "",
	} {
		got := ""
		if f, err := New(options{"delimiter": text}); err == nil {
			got = string(f.delimiter)
		}
		if got != want {
			t.Errorf("%q is the delimiter %q, want %q", text, got, want)
		}
	}
}

func TestControlDelimiterIsDetected(t *testing.T) {
	noHeader := options{"header": false}
	for _, c := range []struct {
		file  string
		given options
		want  string
	}{
		{"id\x01v\n1\x01a\n", options{}, "\x01"},
		{"id\x1fv\n", options{}, "\x1f"},
		{"a\x02b\x011\nc\x012\n", noHeader, "\x01"},
		{"1\x01Doe, Jo\n2\x01Roe, Al\n", noHeader, "\x01"},
		{"id\x01v\n1\x01a\n", options{"delimiter": ","}, ""},
		{"v\na\x01b\n", options{}, ""},
		{"a\x01b\nc\n", noHeader, ""},
		{"1,01\x1d21\n2,01\x1d22\n", noHeader, ""},
		{"a\x1b[0mb\n", noHeader, ""},
		{"\x02a\x03\n", noHeader, ""},
	} {
		if got := detect(t, c.given, c.file).Options["delimiter"]; got != c.want {
			t.Errorf("%q with %v: got %q, want %q", c.file, c.given, got, c.want)
		}
	}
}

func TestBackslashBeforeALineBreak(t *testing.T) {
	for file, isEscape := range map[string]bool{
		"a,b\n1,\"x\\\ny \\\"q\\\" z\"\n":                              true,
		"a,b\r\n1,\"x\\\r\ny\\\"\"\r\n":                                true,
		"a,b\n1,\"" + strings.Repeat("x", 300) + "\\\ny \\\"q\\\"\"\n": true,
		"a,b\nx\\\ny,1\n":                                              true,
		"a,b\n1,\"x\\\\\ny\n":                                          false,
		"a,b\n1,\"x\ny\n":                                              false,
	} {
		_, err := formattest.Decode(mustNew(t, nil), formattest.ParseSchema("a:string b:string"), []byte(file))
		if err == nil || strings.Contains(err.Error(), `escape: '\'`) != isEscape {
			t.Errorf("%q: %v", file, err)
		}
	}
}
