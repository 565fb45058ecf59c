package xlsx

import (
	"bytes"
	"io"
	"strconv"
	"unicode/utf8"
)

// token is what a scanner has read.
type token uint8

const (
	otherToken token = iota // a comment, a directive or a processing instruction
	startToken
	endToken // also follows the start of an empty element
	textToken
)

// scanner reads the tokens of an XML document without allocating, and checks that it is well-formed.
// It takes plain tags and text straight from its buffer. It leaves any other token, one that crosses
// the end of the buffer, and every error to encoding/xml (see delegate.go), so it accepts and reports
// exactly what that package does.
type scanner struct {
	// These describe the current token, until the next one is read. Names have no prefix.
	name       []byte
	attributes []attribute
	text       []byte

	source   io.Reader
	err      error  // of source; it follows the bytes in buffer
	buffer   []byte // the latest read
	next     int    // the offset of the first unread byte in buffer
	newlines int    // before buffer

	open      []byte // the names of the open elements, with their prefixes
	starts    []int  // the offset of each name in open
	isEmpty   bool   // the current tag ends in />
	unescaped []byte // reused for text
}

type attribute struct{ name, value []byte }

func newScanner(source io.Reader, bufferBytes int) *scanner {
	return &scanner{source: source, buffer: make([]byte, 0, bufferBytes)}
}

// scan reads the next token. It returns io.EOF at the end of a complete document.
func (s *scanner) scan() (token, error) {
	if s.isEmpty {
		s.isEmpty = false
		s.pop()
		return endToken, nil
	}

	rest := s.buffer[s.next:]
	switch {
	case len(rest) < 2:
	case rest[0] != '<':
		if s.scanText(rest) {
			return textToken, nil
		}
	case rest[1] == '/':
		if s.scanEnd(rest) {
			return endToken, nil
		}
	case s.scanStart(rest):
		return startToken, nil
	}
	return s.delegate()
}

// is reports whether the element that has just started has a name.
func (s *scanner) is(name string) bool { return string(s.name) == name }

// attribute returns a value of the element that has just started, or nil.
func (s *scanner) attribute(name string) []byte {
	for i := range s.attributes {
		if string(s.attributes[i].name) == name {
			return s.attributes[i].value
		}
	}
	return nil
}

// children consumes the current element, and calls visit at the start of each child, which visit
// must consume.
func (s *scanner) children(visit func() error) error {
	for {
		t, err := s.scan()
		if t == startToken {
			err = visit()
		}
		if t == endToken || err != nil {
			return err
		}
	}
}

// skip consumes the current element.
func (s *scanner) skip() error {
	for depth := len(s.starts); len(s.starts) >= depth; {
		if _, err := s.scan(); err != nil {
			return err
		}
	}
	return nil
}

func (s *scanner) push(name []byte) {
	s.starts = append(s.starts, len(s.open))
	s.open = append(s.open, name...)
}

func (s *scanner) pop() {
	last := len(s.starts) - 1
	s.open = s.open[:s.starts[last]]
	s.starts = s.starts[:last]
}

// innermost returns the name of the innermost open element, or nil.
func (s *scanner) innermost() []byte {
	if len(s.starts) == 0 {
		return nil
	}
	return s.open[s.starts[len(s.starts)-1]:]
}

// The classes of ASCII characters.
const (
	nameStart = 1 << iota
	namePart
	plainText  // stands for itself between tags
	plainValue // stands for itself between quotes
)

var classes = func() (classes [256]uint8) {
	for c := byte(' '); c < utf8.RuneSelf; c++ {
		switch {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', c == '_':
			classes[c] = nameStart | namePart | plainText | plainValue
		case '0' <= c && c <= '9', c == '-', c == '.':
			classes[c] = namePart | plainText | plainValue
		case c == '"', c == '\'':
			classes[c] = plainText
		case c != '<' && c != '&' && c != ']':
			classes[c] = plainText | plainValue
		}
	}
	return classes
}()

// span returns the offset of the first byte from i on that is not of a class.
func span(data []byte, i int, class uint8) int {
	for i < len(data) && classes[data[i]]&class != 0 {
		i++
	}
	return i
}

// spanName returns where the name at offset i has its local part, and where it ends. Both are equal
// if there is no plain name.
func spanName(data []byte, i int) (local, end int) {
	if i >= len(data) || classes[data[i]]&nameStart == 0 {
		return i, i
	}

	end = span(data, i+1, namePart)
	if end < len(data) && data[end] == ':' {
		return end + 1, span(data, end+1, namePart)
	}
	return i, end
}

// scanStart consumes the start tag at the beginning of rest, if it is plain and complete.
func (s *scanner) scanStart(rest []byte) bool {
	local, nameEnd := spanName(rest, len("<"))
	if local == nameEnd {
		return false
	}

	s.attributes = s.attributes[:0]
	i := nameEnd
	for i < len(rest) && rest[i] == ' ' {
		from, to := spanName(rest, i+1)
		if from == to {
			i++
			continue
		}
		if to+1 >= len(rest) || rest[to] != '=' {
			return false
		}

		quote := rest[to+1]
		end := span(rest, to+2, plainValue)
		isQuoted := (quote == '"' || quote == '\'') && end < len(rest) && rest[end] == quote
		if !isQuoted {
			return false
		}
		s.attributes = append(s.attributes, attribute{rest[from:to], rest[to+2 : end]})
		i = end + 1
	}

	isEmpty := i < len(rest) && rest[i] == '/'
	if isEmpty {
		i++
	}
	if i >= len(rest) || rest[i] != '>' {
		return false
	}

	s.name = rest[local:nameEnd]
	s.isEmpty = isEmpty
	s.push(rest[len("<"):nameEnd])
	s.next += i + 1
	return true
}

// scanEnd consumes the end tag at the beginning of rest, if it is that of the innermost element.
func (s *scanner) scanEnd(rest []byte) bool {
	name := s.innermost()
	end := len("</") + len(name)
	if name == nil || end >= len(rest) || rest[end] != '>' || !bytes.Equal(rest[len("</"):end], name) {
		return false
	}

	s.pop()
	s.next += end + 1
	return true
}

// scanText consumes the text at the beginning of rest, if it is valid and a tag follows it.
func (s *scanner) scanText(rest []byte) bool {
	end := span(rest, 0, plainText)
	if end < len(rest) && rest[end] == '<' {
		s.text = rest[:end]
		s.next += end
		return true
	}

	end = bytes.IndexByte(rest, '<')
	if end < 0 || !s.unescape(rest[:end]) {
		return false
	}
	s.text = s.unescaped
	s.next += end
	return true
}

// unescape sets s.unescaped to the characters of a text, and reports whether all are valid.
func (s *scanner) unescape(raw []byte) bool {
	s.unescaped = s.unescaped[:0]
	for {
		plain := span(raw, 0, plainText)
		s.unescaped = append(s.unescaped, raw[:plain]...)
		raw = raw[plain:]
		if len(raw) == 0 {
			return true
		}

		r, size := utf8.DecodeRune(raw)
		switch {
		case r == utf8.RuneError, bytes.HasPrefix(raw, []byte("]]>")):
			return false
		case r == '&':
			r, size = reference(raw)
		case bytes.HasPrefix(raw, []byte("\r\n")):
			r, size = '\n', 2
		case r == '\r':
			r = '\n'
		}
		if !isCharacter(r) {
			return false
		}
		s.unescaped = utf8.AppendRune(s.unescaped, r)
		raw = raw[size:]
	}
}

var entities = map[string]rune{"&amp": '&', "&lt": '<', "&gt": '>', "&quot": '"', "&apos": '\''}

// reference returns the character for the reference that starts a text, or 0, and the reference's length.
func reference(text []byte) (r rune, size int) {
	name, _, isClosed := bytes.Cut(text, []byte(";"))
	if !isClosed {
		return 0, 0
	}

	digits, isNumber := bytes.CutPrefix(name, []byte("&#"))
	if !isNumber {
		return entities[string(name)], len(name) + 1
	}

	base := 10
	if hex, isHex := bytes.CutPrefix(digits, []byte("x")); isHex {
		digits, base = hex, 16
	}
	code, err := strconv.ParseUint(string(digits), base, 31)
	if err != nil {
		return 0, 0
	}
	return rune(code), len(name) + 1
}

// isCharacter reports whether XML 1.0 allows a character (section 2.2).
func isCharacter(r rune) bool {
	if r < ' ' {
		return r == '\t' || r == '\n' || r == '\r'
	}
	return utf8.ValidRune(r) && r != 0xFFFE && r != 0xFFFF
}
