package textinput

import (
	"bytes"
	"errors"
	"io"
	"slices"
)

// FooterStart returns the offset of the last lines of text, and whether a line break precedes them.
// If not, the offset is 0. Blank lines count, and the last line may lack its line break.
func FooterStart(text []byte, lines int) (start int, found bool) {
	start = len(text)
	for range lines {
		if start = bytes.LastIndexByte(text[:max(0, start-1)], '\n') + 1; start == 0 {
			return 0, false
		}
	}
	return start, true
}

// ErrLongFooter means that the lines that could still be the footer exceed the size limit.
var ErrLongFooter = errors.New("the footer is too long")

// WithoutFooter returns r without its last lines, as FooterStart counts them. It buffers about
// limit bytes at most.
func WithoutFooter(r io.Reader, lines, limit int) io.Reader {
	if lines == 0 {
		return r
	}
	return &footerless{from: r, lines: lines, limit: limit}
}

type footerless struct {
	from         io.Reader
	lines, limit int
	buf          []byte
	next, ready  int // buf[next:ready] precedes the footer, and has not been returned
	err          error
}

func (f *footerless) Read(p []byte) (int, error) {
	for f.next == f.ready {
		if f.err != nil {
			return 0, f.err
		}
		f.fill()
	}
	n := copy(p, f.buf[f.next:f.ready])
	f.next += n
	return n, nil
}

// fill at least doubles the withheld text, so that a long line is searched in linear time.
func (f *footerless) fill() {
	f.buf = f.buf[:copy(f.buf, f.buf[f.ready:])]
	f.next = 0
	f.ready = 0
	if len(f.buf) > f.limit {
		f.err = ErrLongFooter
		return
	}
	want := min(2*len(f.buf), f.limit) + 64<<10
	for f.buf = slices.Grow(f.buf, want-len(f.buf)); len(f.buf) < want && f.err == nil; {
		var n int
		n, f.err = f.from.Read(f.buf[len(f.buf):want])
		f.buf = f.buf[:len(f.buf)+n]
	}
	f.ready, _ = FooterStart(f.buf, f.lines)
}
