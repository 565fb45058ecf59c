package csv

import (
	"bytes"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
)

// fields writes the texts of fields, in quotes where they have to be.
type fields struct {
	*dialect
	special [256]bool // the bytes for which a text is looked at more closely, NUL among them
	bare    bool      // numbers, dates and the like never need quotes
	alone   bool      // in a record, so that an empty one is a blank line
	marker  bool      // endMarker would be a line of its own, and needs quotes
}

func newFields(d *dialect) fields {
	e := fields{dialect: d, special: d.stops, bare: !d.trim && !d.quoteAll}
	e.special[0] = true
	if d.trim {
		e.special[' '], e.special['\t'] = true, true
	}
	// Of the characters that values have that are not texts.
	plain := "0123456789+-.,eE: trufalsNIniyZTbcd"
	for _, null := range d.nulls {
		e.bare = e.bare && (len(null) == 0 || strings.Trim(string(null), plain) != "")
	}
	for _, c := range append([]byte{d.quote, d.escape, d.comment}, d.delimiter...) {
		e.bare = e.bare && (strings.IndexByte(plain, c) < 0 || c == ',' && !d.comma)
	}
	return e
}

// field appends a text, quoted if it has to be. first says that it begins a record.
func (e *fields) field(dst, text []byte, first bool) ([]byte, error) {
	i := 0
	for i < len(text) && !e.special[text[i]] {
		i++
	}
	plain := !e.quoteAll && (i == len(text) || !e.needsQuotes(text[i:]))
	if i < len(text) && !e.nul && bytes.IndexByte(text[i:], 0) >= 0 {
		return dst, errNUL
	}
	if first && len(text) > 0 {
		plain = plain && (e.comment == 0 || text[0] != e.comment) && !bytes.HasPrefix(text, []byte(format.BOM))
	}
	if plain && len(text) > 0 && !e.isNull(text) && !(e.marker && string(text) == endMarker) {
		return append(dst, text...), nil
	}
	return e.quoted(dst, text)
}

// needsQuotes looks closely at a text from a special byte on.
func (e *fields) needsQuotes(text []byte) bool {
	for i, c := range text {
		switch {
		case !e.special[c] || c == 0:
		case c == e.delimiter[0] && len(e.delimiter) > 1:
			if bytes.HasPrefix(text[i:], e.delimiter) {
				return true
			}
		default:
			return true
		}
	}
	return false
}

// quoted appends a text in quotes.
func (e *fields) quoted(dst, text []byte) ([]byte, error) {
	if e.quote == 0 {
		return e.escaped(dst, text)
	}
	dst = append(dst, e.quote)
	before := e.quote // what comes before a quote in the text
	if e.escape != 0 {
		before = e.escape
	}
	for {
		i := bytes.IndexByte(text, e.quote)
		if e.escape != 0 {
			i = bytes.IndexAny(text, string([]byte{e.quote, e.escape}))
		}
		if i < 0 {
			break
		}
		dst = append(append(dst, text[:i]...), before, text[i])
		text = text[i+1:]
	}
	return append(append(dst, text...), e.quote), nil
}

// escaped appends a text where there are no quotes: with the escape character before all that would be more than text.
func (e *fields) escaped(dst, text []byte) ([]byte, error) {
	const refusal = columnar.Refusal("needs quotes, but quoting is disabled; remove quote: none from the sink")
	if len(text) == 0 && e.alone || len(text) > 0 && e.escape == 0 {
		return dst, refusal
	}
	from := len(dst)
	for i, c := range text {
		begins := i == 0 && (c == e.comment || e.isNull(text) || bytes.HasPrefix(text, []byte(format.BOM)))
		if begins || e.special[c] && c != 0 {
			dst = append(dst, e.escape)
		}
		dst = append(dst, c)
	}
	if e.isNull(dst[from:]) {
		return dst[:from], refusal
	}
	return dst, nil
}

var errNUL = advice.Errorf("has a NUL byte, which some readers reject; %s to write it", option("nul: keep").OfSink().Set())
