package publish

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"
)

// encodeMark returns what putJSON would store for m with journal as its Journal. A journal lists
// every source file, and json.Marshal would hold four copies of it.
func encodeMark(m Mark, journal *io.SectionReader) ([]byte, error) {
	m.Journal = ""
	text, err := json.Marshal(m)
	if err != nil {
		return nil, err
	}
	const field = `,"journal":"`
	at, size := bytes.Index(text, []byte(field))+len(field), len(text)+1
	if err := escape(journal, func(piece []byte) { size += len(piece) }); err != nil {
		return nil, err
	}
	makeRoom(int64(size))
	data := append(make([]byte, 0, size), text[:at]...)
	err = escape(journal, func(piece []byte) { data = append(data, piece...) })
	return append(append(data, text[at:]...), '\n'), err
}

// rawText is encoded as a JSON string, without being copied to a Go string first.
type rawText []byte

func (t *rawText) MarshalText() ([]byte, error) { return *t, nil }

// escape passes all of text to emit, in pieces, as the content of a JSON string. It reuses its
// buffers, because garbage at this point would raise the peak memory of a run with many files.
func escape(text *io.SectionReader, emit func([]byte)) error {
	r := bufio.NewReaderSize(io.NewSectionReader(text, 0, text.Size()), 64<<10)
	var quoted bytes.Buffer
	var piece rawText
	encoder := json.NewEncoder(&quoted)
	for {
		var err error
		piece, err = r.Peek(r.Size())
		last := errors.Is(err, io.EOF)
		if err != nil && !last {
			return fmt.Errorf("read the journal: %w", err)
		}
		for n := len(piece) - 1; !last && n >= len(piece)-utf8.UTFMax; n-- {
			if utf8.RuneStart(piece[n]) { // the rest of this character may be missing
				piece = piece[:n]
				break
			}
		}
		quoted.Reset()
		_ = encoder.Encode(&piece) // cannot fail
		emit(quoted.Bytes()[1 : quoted.Len()-len("\"\n")])
		if last {
			return nil
		}
		_, _ = r.Discard(len(piece)) // they are buffered
	}
}
