package runstate

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
)

// Begun.Source lists every source file, so it can be tens of megabytes, and encoding/json would hold
// three copies of it. The functions here pass it around the encoder and the decoder instead. The
// journal's bytes are the same.

// sourceStandIn takes the place of Begun.Source. encoding/json never writes a number this way.
const sourceStandIn = "-0e-0"

// largeSource is the size from which a decoded Begun.Source refers to the journal's bytes.
const largeSource = 1 << 20

// begunLine returns the first line of a journal.
func begunLine(r Record) ([]byte, error) {
	b, source := *r.Begun, r.Begun.Source
	if source == nil {
		source = []byte("null")
	}
	if !json.Valid(source) {
		return nil, errors.New("encode record: the source's fingerprint is not valid JSON")
	}
	b.Source, r.Begun = []byte(sourceStandIn), &b
	text, err := r.encode()
	if err != nil {
		return nil, err
	}
	const key = `"source":`
	at := bytes.LastIndex(text, []byte(key+sourceStandIn)) + len(key)
	line := make([]byte, crcLen+1, crcLen+2+len(text)+len(source))
	line = append(line, text[:at]...)
	line = appendCompact(line, source)
	line = append(line, text[at+len(sourceStandIn):]...)
	copy(line, fmt.Sprintf("%08x ", chain(0, line[crcLen+1:])))
	return append(line, '\n'), nil
}

// appendCompact is json.Compact for valid text, without the copy that it makes since Go 1.27.
func appendCompact(dst, text []byte) []byte {
	var inString, escaped bool
	for _, c := range text {
		if inString || c > ' ' {
			dst = append(dst, c)
		}
		if c == '"' && !escaped {
			inString = !inString
		}
		escaped = c == '\\' && !escaped
	}
	return dst
}

// sourceSpan finds a large Begun.Source in the text that is being decoded, without copying it.
type sourceSpan struct {
	text     []byte
	from, to int
}

// UnmarshalJSON implements json.Unmarshaler.
func (s *sourceSpan) UnmarshalJSON(value []byte) error {
	if len(value) >= largeSource {
		if at := bytes.Index(s.text, value); at >= 0 {
			s.from, s.to = at, at+len(value)
		}
	}
	return nil
}

// decode is decodeRecord for the text.
func (s *sourceSpan) decode() (Record, error) {
	if s.to > 0 {
		r, err := decodeRecord(bytes.Join([][]byte{s.text[:s.from], s.text[s.to:]}, []byte(sourceStandIn)))
		if err == nil && r.Begun != nil && string(r.Begun.Source) == sourceStandIn {
			r.Begun.Source = s.text[s.from:s.to:s.to]
			return r, nil
		}
	}
	return decodeRecord(s.text)
}
