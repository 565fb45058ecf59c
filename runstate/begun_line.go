package runstate

import (
	"bytes"
	"encoding/json"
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
	b.Source, r.Begun = []byte(sourceStandIn), &b
	text, err := r.encode()
	if err != nil {
		return nil, err
	}
	const key = `"source":`
	at := bytes.LastIndex(text, []byte(key+sourceStandIn)) + len(key)
	line := bytes.NewBuffer(make([]byte, crcLen+1, crcLen+2+len(text)+len(source)))
	line.Write(text[:at])
	if err := json.Compact(line, source); err != nil {
		return nil, fmt.Errorf("encode record: %w", err)
	}
	line.Write(text[at+len(sourceStandIn):])
	copy(line.Bytes(), fmt.Sprintf("%08x ", chain(0, line.Bytes()[crcLen+1:])))
	return append(line.Bytes(), '\n'), nil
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
