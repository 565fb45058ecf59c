package transform

import (
	"bytes"
	"encoding/hex"
	"hash"
	"unicode"
	"unicode/utf8"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// textFunction returns a function of one text, given how to append its result.
func textFunction(appendTo func(dst, text []byte) []byte) implementation {
	return perRow(stringType, func(r *row) { r.putText(appendTo(r.Data, r.text(0))) })
}

func textTest(test func(text, part []byte) bool) implementation {
	return perRow(boolType, func(r *row) { r.putBool(test(r.text(0), r.text(1))) })
}

func appendLower(dst, text []byte) []byte { return appendCase(dst, text, 'A', unicode.ToLower) }

func appendUpper(dst, text []byte) []byte {
	return appendCase(dst, text, 'a', func(c rune) rune {
		if c == 'ß' {
			return 'ẞ'
		}
		return unicode.ToUpper(c)
	})
}

// appendCase changes the case of the 26 letters from first, and maps those beyond ASCII. It keeps invalid
// bytes, such as the wildcards of a pattern.
func appendCase(dst, text []byte, first byte, mapping func(rune) rune) []byte {
	for len(text) > 0 {
		b, size := text[0], 1
		if b-first < 26 {
			b ^= 'a' - 'A'
		} else if b >= utf8.RuneSelf {
			var c rune
			c, size = utf8.DecodeRune(text)
			if size > 1 {
				dst = utf8.AppendRune(dst, mapping(c))
			}
		}
		text = text[size:]
		if size == 1 {
			dst = append(dst, b)
		}
	}
	return dst
}

func character(r *row) {
	if code := r.integer(0); 0 <= code && code <= utf8.MaxRune && utf8.ValidRune(rune(code)) {
		r.putText(utf8.AppendRune(r.Data, rune(code)))
	} else {
		r.fail("is not a Unicode character")
	}
}

func repeatText(r *row) {
	text, n := r.text(0), int(max(0, min(r.integer(1), maxData)))
	if r.fits(n * len(text)) {
		r.putText(append(r.Data, bytes.Repeat(text, n)...))
	}
}

func trim(cut func([]byte, func(rune) bool) []byte) implementation {
	return perRow(stringType, func(r *row) {
		r.putPart(cut(r.text(0), func(c rune) bool {
			if len(r.args) > 1 {
				return bytes.ContainsRune(r.text(1), c)
			}
			return c == ' ' || c >= utf8.RuneSelf && unicode.Is(unicode.Zs, c)
		}))
	})
}

// characters returns those with an index from start up to end. Either may be outside the text.
func characters(text []byte, start, end int64) []byte {
	start = max(start, 0)
	text = text[offsetOf(text, start):]
	return text[:offsetOf(text, max(end, start)-start)]
}

func offsetOf(text []byte, character int64) int {
	for i, b := range text {
		if !utf8.RuneStart(b) {
			continue
		}
		character--
		if character < 0 {
			return i
		}
	}
	return len(text)
}

// count returns an argument that counts characters, limited so that sums cannot overflow.
func (r *row) count(arg int) int64 { return max(-1<<40, min(r.integer(arg), 1<<40)) }

func substring(r *row) {
	text := r.text(0)
	start := r.count(1) - 1
	length := int64(1 << 41)
	if start < -1 {
		start += 1 + int64(utf8.RuneCount(text))
	}
	if len(r.args) > 2 {
		length = r.count(2)
	}
	r.putPart(characters(text, start+min(length, 0), start+max(length, 0)))
}

func left(r *row) {
	text, n := r.text(0), r.count(1)
	if n < 0 {
		n += int64(utf8.RuneCount(text))
	}
	r.putPart(characters(text, 0, n))
}

func right(r *row) {
	text, start := r.text(0), -r.count(1)
	if start <= 0 {
		start += int64(utf8.RuneCount(text))
	}
	r.putPart(characters(text, start, int64(len(text))))
}

func pad(before bool) implementation {
	return perRow(stringType, func(r *row) {
		text, fill := r.text(0), r.text(2)
		missing := r.count(1) - int64(utf8.RuneCount(text))
		each := int64(utf8.RuneCount(fill))

		switch {
		case missing <= 0:
			r.putPart(characters(text, 0, r.count(1)))
		case each == 0:
			r.fail("has nothing to fill with")
		case r.fits(int(min(missing/each, maxData) * int64(len(fill)))):
			data := r.Data
			if !before {
				data = append(data, text...)
			}
			for ; missing > 0; missing -= each {
				data = append(data, characters(fill, 0, missing)...)
			}
			if before {
				data = append(data, text...)
			}
			r.putText(data)
		}
	})
}

func splitPart(r *row) {
	text, separator, n := r.text(0), r.text(1), r.count(2)
	parts := bytes.Count(text, separator) + 1
	if n < 0 && len(separator) == 0 {
		n += int64(parts) - 1
	} else if n < 0 {
		n += int64(parts) + 1
	}

	if len(separator) == 0 {
		r.putPart(characters(text, n-1, n))
		return
	}

	for found := true; n > 1 && found; n-- {
		_, text, found = bytes.Cut(text, separator)
	}
	text, _, _ = bytes.Cut(text, separator)
	if n < 1 {
		text = nil
	}
	r.putPart(text)
}

func position(r *row) {
	at := bytes.Index(r.text(0), r.text(1))
	if at > 0 {
		at = utf8.RuneCount(r.text(0)[:at])
	}
	r.putInteger(int64(at) + 1)
}

func replace(r *row) {
	text, old, with := r.text(0), r.text(1), r.text(2)
	switch n := bytes.Count(text, old); {
	case n == 0 || len(old) == 0:
		r.putPart(text)
	case r.fits(n * len(with)):
		data := r.Data
		for range n {
			at := bytes.Index(text, old)
			data = append(data, text[:at]...)
			data = append(data, with...)
			text = text[at+len(old):]
		}
		r.putText(append(data, text...))
	}
}

func translate(r *row) {
	data := r.Data
	from := r.text(1)
	to := r.text(2)
	for _, c := range string(r.text(0)) {
		if at := bytes.IndexRune(from, c); at < 0 {
			data = utf8.AppendRune(data, c)
		} else {
			n := int64(utf8.RuneCount(from[:at]))
			data = append(data, characters(to, n, n+1)...)
		}
	}
	r.putText(data)
}

func digest(newHash func() hash.Hash) implementation {
	return func(c *compiler, e *sqlparse.Expr, args []value) value {
		if args[0].Type.Kind != columnar.Binary {
			args[0] = c.text(e, e.Args[0], args[0])
		}
		h := newHash()
		var sum []byte
		return c.strict(e, stringType, args, rowwise(func(r *row) {
			h.Reset()
			h.Write(r.text(0))
			sum = h.Sum(sum[:0])
			r.putText(hex.AppendEncode(r.Data, sum))
		}))
	}
}
