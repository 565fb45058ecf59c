package xlsx

import (
	"archive/zip"
	"bufio"
	"bytes"
	"context"
	"io"
	"math"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
)

// ReadWritten calls visit for each row below the header of a workbook that f has written, in a form
// that is equal for equal rows, wherever they are. Unlike Convert, it keeps empty rows and strings,
// and holds one row in memory. A damaged file is a *format.DataError; an error of file is not.
func (f sheetFormat) ReadWritten(ctx context.Context, file io.ReaderAt, size int64, visit func(row []byte)) error {
	source := &blockReader{file: file, size: size}
	err := f.scanRows(ctx, source, size, visit)
	switch {
	case err == nil:
		return nil
	case source.err != nil:
		return source.err
	case ctx.Err() != nil:
		return ctx.Err()
	}
	return &format.DataError{Offset: format.Unplaced, Reason: advice.Textf("the workbook is damaged (%s)", err.Error())}
}

func (f sheetFormat) scanRows(ctx context.Context, file io.ReaderAt, size int64, visit func(row []byte)) error {
	archive, err := zip.NewReader(file, size)
	if err != nil {
		return err
	}
	sheet, err := archive.Open(sheetPart)
	if err != nil {
		return err
	}
	defer sheet.Close() // it has only been read

	rows := bufio.NewScanner(sheet)
	rows.Buffer(nil, math.MaxInt)
	rows.Split(splitRows)

	var cells []byte
	isHeader := !f.positional
	for rows.Scan() {
		if err := ctx.Err(); err != nil {
			return err
		}
		if !isHeader {
			cells = appendUnnumbered(cells[:0], rows.Bytes())
			visit(cells)
		}
		isHeader = false
	}
	return rows.Err()
}

// splitRows is a bufio.SplitFunc that yields the XML up to the end of each row. It can search for
// tags as text, because the writer escapes every < in a value.
func splitRows(data []byte, _ bool) (advance int, row []byte, _ error) {
	end := bytes.Index(data, []byte(rowEnd))
	if end < 0 {
		return 0, nil, nil
	}
	return end + len(rowEnd), data[:end], nil
}

// appendUnnumbered appends the cells in a row's XML, without the row's number in their references.
func appendUnnumbered(dst, row []byte) []byte {
	const cellStart = `<c r="`
	_, cells, _ := bytes.Cut(row, []byte(cellStart))
	for cell := range bytes.SplitSeq(cells, []byte(cellStart)) {
		reference, rest, _ := bytes.Cut(cell, []byte(`"`))
		dst = append(dst, bytes.TrimRight(reference, "0123456789")...)
		dst = append(dst, rest...)
	}
	return dst
}

// blockBytes is how much a blockReader reads at once.
const blockBytes = 1 << 20

// blockReader reads a file in large blocks, because the decompressor asks for small ones, and each read
// may be a request to a server. It keeps the file's error, so that it is not taken for damage.
type blockReader struct {
	file  io.ReaderAt
	size  int64
	block []byte
	start int64 // the offset of block in the file
	err   error
}

func (r *blockReader) ReadAt(p []byte, offset int64) (int, error) {
	if offset < 0 || offset >= r.size {
		return 0, io.EOF
	}

	isBuffered := r.start <= offset && offset+int64(len(p)) <= r.start+int64(len(r.block))
	if !isBuffered {
		r.block = make([]byte, min(int64(max(blockBytes, len(p))), r.size-offset))
		n, err := r.file.ReadAt(r.block, offset)
		r.block, r.start = r.block[:n], offset
		if err != nil && err != io.EOF {
			r.err = err
			return 0, err
		}
	}

	return bytes.NewReader(r.block).ReadAt(p, offset-r.start)
}
