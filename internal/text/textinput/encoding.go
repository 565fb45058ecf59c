package textinput

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/transform"
)

// Error reports input that cannot be converted.
type Error struct{ Reason, Advice string }

func (e *Error) Error() string { return e.Reason + "; " + e.Advice }

// AdviceEncoding starts the advice for text that is invalid in the encoding in which it is read. A file
// source replaces it with the encodings that fit the file.
const AdviceEncoding = "set the file's encoding with --encoding (source.encoding in a job file)"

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

// Decoder converts from a canonical encoding to UTF-8. Invalid input is an *Error.
func Decoder(name string) (transform.Transformer, error) {
	invalid := &Error{"the text is not valid " + name, AdviceEncoding}
	switch name {
	case utf16LE:
		return &utf16Decoder{order: binary.LittleEndian, invalid: invalid}, nil
	case utf16BE:
		return &utf16Decoder{order: binary.BigEndian, invalid: invalid}, nil
	}
	e, err := htmlindex.Get(name)
	if err != nil {
		return nil, err
	}
	return strictDecoder{e.NewDecoder(), invalid}, nil
}

// strictDecoder fails where the library substitutes U+FFFD.
type strictDecoder struct {
	transform.Transformer
	invalid error
}

func (d strictDecoder) Transform(dst, src []byte, atEOF bool) (int, int, error) {
	written, read, err := d.Transformer.Transform(dst, src, atEOF)
	if i := bytes.Index(dst[:written], []byte("\ufffd")); i >= 0 {
		return i, read, d.invalid
	}
	return written, read, err
}

// utf16Decoder drops the byte order mark. Unlike the library's decoder, it distinguishes an unpaired
// surrogate from a U+FFFD in the text.
type utf16Decoder struct {
	transform.NopResetter
	order   binary.ByteOrder
	invalid error
	started bool
}

func (d *utf16Decoder) Transform(dst, src []byte, atEOF bool) (written, read int, err error) {
	for len(src)-read >= 2 {
		r, size := rune(d.order.Uint16(src[read:])), 2
		if utf16.IsSurrogate(r) {
			if size = 4; len(src)-read < size {
				break
			}
			if r = utf16.DecodeRune(r, rune(d.order.Uint16(src[read+2:]))); r == utf8.RuneError {
				return written, read, d.invalid
			}
		}
		if len(dst)-written < utf8.UTFMax {
			return written, read, transform.ErrShortDst
		}
		if d.started || r != '\ufeff' {
			written += utf8.EncodeRune(dst[written:], r)
		}
		read, d.started = read+size, true
	}
	switch {
	case read == len(src):
		return written, read, nil
	case atEOF:
		return written, read, d.invalid
	}
	return written, read, transform.ErrShortSrc
}
