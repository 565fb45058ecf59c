package xlsx

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"strings"

	"golang.org/x/net/html/charset"
)

// delegate has encoding/xml read the next token.
func (s *scanner) delegate() (token, error) {
	input := &tokenInput{scanner: s}
	d := xml.NewDecoder(input)
	d.CharsetReader = input.switchCharset
	raw, err := d.RawToken()
	s.next -= int(input.count - d.InputOffset()) // the decoder may have looked a byte ahead

	switch raw := raw.(type) {
	case xml.StartElement:
		s.name = []byte(raw.Name.Local)
		s.attributes = s.attributes[:0]
		for _, a := range raw.Attr {
			s.attributes = append(s.attributes, attribute{[]byte(a.Name.Local), []byte(a.Value)})
		}
		s.isEmpty = input.previous == '/'
		s.push([]byte(prefixed(raw.Name)))
		return startToken, nil
	case xml.EndElement:
		if prefixed(raw.Name) == string(s.innermost()) {
			s.pop()
			return endToken, nil
		}
		err = mismatch(string(s.innermost()), prefixed(raw.Name))
	case xml.CharData:
		s.text = raw
		return textToken, nil
	}

	if err == io.EOF && len(s.starts) > 0 {
		err = &xml.SyntaxError{Msg: "unexpected EOF"}
	}
	if syntax, ok := errors.AsType[*xml.SyntaxError](err); ok {
		syntax.Line = 1 + s.newlinesRead()
	}
	return otherToken, err
}

func prefixed(name xml.Name) string {
	if name.Space == "" {
		return name.Local
	}
	return name.Space + ":" + name.Local
}

// mismatch returns the decoder's error for an end tag in an element of another name, or in none.
func mismatch(open, closed string) error {
	tags := "</" + closed + ">"
	if open != "" {
		tags = "<" + open + ">" + tags
	}
	return xml.NewDecoder(strings.NewReader(tags)).Decode(new(struct{}))
}

func (s *scanner) newlinesRead() int {
	return s.newlines + bytes.Count(s.buffer[:s.next], []byte("\n"))
}

// tokenInput gives a decoder the unread bytes of a scanner, and refills the scanner's buffer.
type tokenInput struct {
	io.Reader // a decoder calls only ReadByte

	scanner        *scanner
	count          int64 // of the bytes read
	previous, last byte
}

func (in *tokenInput) ReadByte() (byte, error) {
	s := in.scanner
	for s.next == len(s.buffer) {
		if s.err != nil {
			return 0, s.err
		}
		s.newlines = s.newlinesRead()

		var n int
		n, s.err = s.source.Read(s.buffer[:cap(s.buffer)])
		s.buffer, s.next = s.buffer[:n], 0
	}

	in.previous, in.last = in.last, s.buffer[s.next]
	in.count++
	s.next++
	return in.last, nil
}

// switchCharset makes the scanner convert the rest of its document to UTF-8.
func (in *tokenInput) switchCharset(label string, _ io.Reader) (io.Reader, error) {
	s := in.scanner
	rest := io.MultiReader(bytes.NewReader(bytes.Clone(s.buffer[s.next:])), remainder{s.source, s.err})
	converted, err := charset.NewReaderLabel(label, rest)
	if err != nil {
		return nil, err
	}

	s.source, s.err = converted, nil
	s.buffer = s.buffer[:s.next]
	return in, nil
}

// remainder is what a source has left, which is only its error once it has returned one.
type remainder struct {
	source io.Reader
	err    error
}

func (r remainder) Read(p []byte) (int, error) {
	if r.err != nil {
		return 0, r.err
	}
	return r.source.Read(p)
}

// decode consumes the current element, and stores it in v as xml.Unmarshal does.
func (s *scanner) decode(v any) error {
	return xml.NewTokenDecoder(&elementTokens{scanner: s}).Decode(v)
}

// elementTokens is an xml.TokenReader of the tags in the current element, starting with its own.
type elementTokens struct {
	scanner *scanner
	open    []xml.StartElement
}

func (e *elementTokens) Token() (xml.Token, error) {
	s := e.scanner
	for len(e.open) > 0 {
		t, err := s.scan()
		if err != nil {
			return nil, err
		}
		if t == startToken {
			break
		}
		if t == endToken {
			end := e.open[len(e.open)-1].End()
			e.open = e.open[:len(e.open)-1]
			return end, nil
		}
	}

	start := xml.StartElement{Name: xml.Name{Local: string(s.name)}}
	for _, a := range s.attributes {
		start.Attr = append(start.Attr, xml.Attr{Name: xml.Name{Local: string(a.name)}, Value: string(a.value)})
	}
	e.open = append(e.open, start)
	return start, nil
}
