package textinput

import (
	"bytes"
	"fmt"
	"strings"

	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/clinkctl/clinkctl/internal/message/advice"
)

// Error reports input that cannot be converted.
type Error struct{ Reason, Advice string }

func (e *Error) Error() string { return e.Reason + "; " + e.Advice }

// AdviceEncoding is the advice for text that is not valid UTF-8.
var AdviceEncoding = advice.Textf("set the file's encoding, usually with %s", advice.Flags("--encoding windows-1252"))

// Canonical names of the Unicode encodings.
const (
	UTF8    = "utf-8"
	utf16LE = "utf-16le"
	utf16BE = "utf-16be"
)

// Encoding returns the canonical name for a label of the WHATWG Encoding Standard.
func Encoding(label string) (string, error) {
	for _, l := range []string{label, strings.ReplaceAll(label, "-", "")} { // Python spells it latin-1
		if e, err := htmlindex.Get(l); err == nil {
			return htmlindex.Name(e)
		}
	}
	return "", fmt.Errorf("unknown encoding %q; use a name such as utf-8, utf-16le, windows-1252 or shift_jis", label)
}

// EncodingOf returns the encoding that a byte order mark declares, or "".
func EncodingOf(start []byte) string {
	has := func(mark string) bool { return bytes.HasPrefix(start, []byte(mark)) }
	switch {
	case has("\xef\xbb\xbf"):
		return UTF8
	case has("\xff\xfe") && !has("\xff\xfe\x00\x00"): // the latter is UTF-32
		return utf16LE
	case has("\xfe\xff"):
		return utf16BE
	}
	return ""
}

// Decoder converts from a canonical encoding to UTF-8, without any byte order mark. Invalid input is an *Error.
func Decoder(name string) (transform.Transformer, error) {
	e, err := htmlindex.Get(name)
	if err != nil {
		return nil, err
	}

	d := strictDecoder{Transformer: unicode.BOMOverride(e.NewDecoder()), name: name}
	d.genuine, _ = e.NewEncoder().Bytes(replacement) // most encodings lack it
	return d, nil
}

var replacement = []byte("\ufffd")

// strictDecoder fails where the library substitutes U+FFFD.
type strictDecoder struct {
	transform.Transformer
	name    string
	genuine []byte // U+FFFD in the encoding, or nil
}

func (d strictDecoder) Transform(dst, src []byte, atEOF bool) (int, int, error) {
	written, read, err := d.Transformer.Transform(dst, src, atEOF)
	found := bytes.Count(dst[:written], replacement)
	if found == 0 || d.genuine != nil && found <= bytes.Count(src[:read], d.genuine) {
		return written, read, err
	}

	invalid := &Error{"the text is not valid " + d.name, "set the file's encoding with --encoding, or fix the source"}
	return bytes.Index(dst, replacement), read, invalid
}
