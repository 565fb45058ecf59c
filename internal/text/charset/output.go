// Package charset writes text in encodings other than UTF-8.
package charset

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/ianaindex"
	"golang.org/x/text/transform"

	"github.com/clinkctl/clinkctl/internal/text/textinput"
)

// Output is an encoding to write. It is stateless, so texts that are encoded separately can be
// concatenated. It is safe for concurrent use.
type Output struct {
	Name     string
	encoding encoding.Encoding
}

// ForOutput returns the encoding that a WHATWG label names, or nil for UTF-8.
func ForOutput(label string) (*Output, error) {
	name, err := textinput.Encoding(label)
	if err != nil {
		return nil, err
	}

	// WHATWG takes ASCII, Latin-1 and Latin-5 for the Windows code pages that extend them. That suits
	// a reader, but a writer would produce bytes that the requested encoding does not have.
	label = strings.ToLower(label)
	lookup := htmlindex.Get
	switch {
	case name == textinput.UTF8:
		return nil, nil
	case name == "iso-2022-jp", name == "replacement", name == "x-user-defined":
		return nil, fmt.Errorf("encoding %q cannot be written", label)
	case strings.Contains(label, "ascii"), strings.Contains(label, "ansi_x3.4"):
		name, lookup = "us-ascii", ianaindex.IANA.Encoding
	case name == "windows-1252" && !strings.Contains(label, "1252"):
		name, lookup = "iso-8859-1", ianaindex.IANA.Encoding
	case name == "windows-1254" && !strings.Contains(label, "1254"):
		name, lookup = "iso-8859-9", ianaindex.IANA.Encoding
	}

	found, err := lookup(name)
	if err != nil {
		return nil, err
	}
	return &Output{name, found}, nil
}

// NeedsBOM reports whether files in this encoding start with a byte order mark.
func (o *Output) NeedsBOM() bool { return strings.HasPrefix(o.Name, "utf-16") }

// Append appends a UTF-8 text to dst in this encoding. If a character does not fit, it returns dst
// unchanged, and such a character. It never substitutes another.
func (o *Output) Append(dst, text []byte) (_ []byte, unfit string) {
	// Some encoders would write U+FFFD for invalid UTF-8.
	if !utf8.Valid(text) {
		_, valid, _ := transform.Bytes(encoding.UTF8Validator, text)
		return dst, firstCharacter(text[valid:])
	}

	// The library's GB 18030 encoder turns private-use characters into different ones.
	if o.Name == "gb18030" {
		if at := bytes.IndexFunc(text, func(r rune) bool { return unicode.Is(unicode.Co, r) }); at >= 0 {
			return dst, firstCharacter(text[at:])
		}
	}

	encoded, read, err := transform.Append(o.encoding.NewEncoder(), dst, text)
	if err != nil {
		return dst, firstCharacter(text[read:])
	}
	return encoded, ""
}

// firstCharacter returns the first character of a text, or its first byte if that is invalid.
func firstCharacter(text []byte) string {
	_, size := utf8.DecodeRune(text)
	return string(text[:size])
}

// NewReader converts text in this encoding back to UTF-8. It keeps a byte order mark.
func (o *Output) NewReader(encoded io.Reader) io.Reader {
	return o.encoding.NewDecoder().Reader(encoded)
}
