package parquet

import (
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/parquet-go/parquet-go/encoding/thrift"
	pqformat "github.com/parquet-go/parquet-go/format"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
)

// pageWatch looks at the pages of column chunks that pass it to be copied: that they follow each other, have the values that the footer
// says, and have their checksums, if they have any. What it is given must not be changed by it.
type pageWatch struct {
	extents []watched // at hand, and to come
	at      int64     // of the file; 0 before an extent

	header []byte // of the page at hand, as far as it has come
	left   int64  // bytes of the page that have not come
	sum    uint32 // of those that have
	want   uint32 // 0: the page has no checksum
}

// watched is an extent of the file.
type watched struct {
	from, to int64
	column   string
	values   int64 // in pages to come; 0: what comes is not looked at
	plain    bool  // the footer says that pages are not compressed
}

// adviceCopy is for files whose pages are damaged. Those that only look so can be read.
var adviceCopy = advice.Textf("%s, or disable passthrough with an option such as %s", adviceAgain, advice.Option("parquet", "compression: zstd").OfSink())

// Write takes what comes next of the extents.
func (w *pageWatch) Write(b []byte) (int, error) {
	for rest := b; len(rest) > 0; {
		e := &w.extents[0]
		if w.at == 0 {
			w.at = e.from
		}
		n, err := w.pass(e, rest[:min(int64(len(rest)), e.to-w.at)])
		w.at += int64(n)
		if err == nil && w.at == e.to {
			w.at = 0
			err = w.endOf(e)
			w.extents = w.extents[1:]
		}
		if refused, ok := errors.AsType[*format.DataError](err); ok {
			refused.Column = e.column
			return 0, refused
		}
		if err != nil {
			damaged := &format.DataError{Offset: w.at, Column: e.column, Reason: advice.Plain(damage + err.Error())}
			damaged.Advice = adviceCopy
			return 0, damaged
		}
		rest = rest[n:]
	}
	return len(b), nil
}

func (w *pageWatch) endOf(e *watched) error {
	if w.left > 0 || len(w.header) > 0 || e.values > 0 {
		return fmt.Errorf("the pages are truncated or have %d fewer values than the footer declares", e.values)
	}
	return nil
}

// pass looks at bytes of one extent, and tells how many it has passed.
func (w *pageWatch) pass(e *watched, b []byte) (int, error) {
	switch {
	case w.left > 0:
		b = b[:min(w.left, int64(len(b)))]
		w.left -= int64(len(b))
		if w.want == 0 {
			return len(b), nil
		}
		if w.sum = crc32.Update(w.sum, crc32.IEEETable, b); w.left == 0 && w.sum != w.want {
			return 0, fmt.Errorf("page checksum is %08x, expected %08x", w.sum, w.want)
		}
		return len(b), nil
	case e.values == 0:
		return len(b), nil
	}
	return w.begin(e, b)
}

// begin begins a page, if its header has come.
func (w *pageWatch) begin(e *watched, b []byte) (int, error) {
	before, data := len(w.header), b
	if before > 0 {
		w.header = append(w.header, b...)
		data = w.header
	}
	p := passer{rest: data}
	p.structure(0, nil)
	if p.bad {
		if len(data) > maxHeader || w.at+int64(len(b)) == e.to {
			return 0, errors.New("invalid page header")
		}
		if before == 0 {
			w.header = append(w.header, b...)
		}
		return len(b), nil
	}
	size := len(data) - len(p.rest)
	var h pqformat.PageHeader
	if err := thrift.Unmarshal(new(thrift.CompactProtocol), data[:size], &h); err != nil {
		return 0, err
	}
	passed := size - before
	bounds := chunkReader{at: w.at + int64(passed), end: e.to, page: w.at}
	if err := bounds.check(&h); err != nil {
		return 0, err
	}
	if e.plain && h.CompressedPageSize != h.UncompressedPageSize {
		return 0, errors.New("a page is compressed, but the footer declares no compression")
	}
	if e.values -= entriesOf(&h); e.values < 0 {
		return 0, fmt.Errorf("the pages have %d more values than the footer declares", -e.values)
	}
	w.header, w.left, w.sum, w.want = w.header[:0], int64(h.CompressedPageSize), 0, uint32(h.CRC)
	return passed, nil
}
