// Package readback reads exported files to compute their digests, row counts and rows. Describe an
// open file with a [File], and call [File.Read] to get its [Result].
package readback

import (
	"bufio"
	"context"
	"errors"
	"io"
	"math"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/pgp"
	"github.com/clinkctl/clinkctl/internal/spill"
	"github.com/clinkctl/clinkctl/internal/table/multiset"
	"github.com/clinkctl/clinkctl/runstate"
)

const (
	bufferBytes = 256 << 10 // the most that is read at once for the digest
	headBytes   = 1<<20 + 1 // how much of a text file is searched for the end of its header
)

// File is an open file. For a table format or a workbook, Reader must also be an io.ReaderAt.
type File struct {
	Reader   io.Reader
	Name     string // its extension selects the compression
	Size     int64
	Format   format.Format     // nil computes only the digest
	Progress func(bytes int64) // if set, receives the size of each sequential read

	// Decrypter, if set, reads the rows from a file that is an OpenPGP message.
	Decrypter *pgp.Decrypter

	// Row, if set, receives each row in a form that is equal for equal rows.
	Row func([]byte)
	// Types, if set, are the types in which to read a table's columns, by position.
	Types []columnar.Column
}

// Result describes a file's content.
type Result struct {
	Digest  string
	Rows    int64
	Columns []columnar.Column // set for a table format, if its rows were passed to File.Row
	Invalid error             // why the rows could not be read, although the bytes could
}

// Read reads the whole file, and returns its digest and its number of rows. Content that cannot be
// decoded is reported in Result.Invalid, and not as an error.
func (f File) Read(ctx context.Context) (r Result, err error) {
	in := &hashingReader{ctx: ctx, file: f, hash: runstate.NewHasher()}
	if f.Decrypter != nil {
		err = f.readMessage(ctx, in, &r)
	} else {
		err = f.readRows(ctx, in, &r)
	}
	if _, invalid := errors.AsType[*format.DataError](err); invalid {
		r.Invalid = err
		err = nil
	}

	// The digest covers every byte, so read whatever decoding has not consumed.
	buf := make([]byte, min(bufferBytes, f.Size+1))
	for err == nil {
		if _, err = in.Read(buf); err == io.EOF {
			r.Digest = in.hash.Digest()
			return r, nil
		}
	}
	return r, err
}

// readRows adds the number of rows to r.Rows, and passes each row to f.Row if that is set. A text
// format, such as CSV, is read from in. A table format, such as Parquet, needs random access and is
// read from f.Reader. Without a format, readRows does nothing.
func (f File) readRows(ctx context.Context, in io.Reader, r *Result) error {
	switch as := f.Format.(type) {
	case workbook:
		return f.readWorkbook(ctx, as, r)
	case format.Text:
		return f.readText(as, in, r)
	case format.Table:
		return f.readTable(ctx, as, r)
	}
	return nil
}

// readMessage decrypts the OpenPGP message that in delivers, and reads the rows of its plaintext.
func (f File) readMessage(ctx context.Context, in io.Reader, r *Result) error {
	plaintext, err := f.Decrypter.NewReader(in, time.Now())
	if err != nil {
		return err
	}
	f.Name, _ = pgp.CutExtension(f.Name)

	// A table format or a workbook needs random access, so copy the plaintext to a temporary file.
	switch f.Format.(type) {
	case format.Table, workbook:
		copied, size, err := pgp.Spill(plaintext, "")
		if err != nil {
			return err
		}
		defer spill.Close(copied)
		f.Reader, f.Size = copied, size
	}

	return f.readRows(ctx, plaintext, r)
}

// hashingReader reads a file sequentially, computing its digest and reporting progress. It fails
// once its context ends.
type hashingReader struct {
	ctx  context.Context
	file File
	hash *runstate.Hasher
}

func (h *hashingReader) Read(p []byte) (int, error) {
	if err := h.ctx.Err(); err != nil {
		return 0, err
	}

	n, err := h.file.Reader.Read(p)
	_, _ = h.hash.Write(p[:n]) // cannot fail
	if h.file.Progress != nil {
		h.file.Progress(int64(n))
	}
	return n, err
}

// normalizer is a text format in which releases have written the same record differently. Normalize
// returns one form for all of these spellings.
type normalizer interface {
	Normalize(record []byte) []byte
}

// transcoder is a text format whose files may have another encoding than UTF-8.
type transcoder interface {
	ToUTF8(written io.Reader) io.Reader
}

// framer is a text format whose files may have more around their records than line ends, as a JSON
// array has.
type framer interface {
	ToLines(written io.Reader) io.Reader
}

// workbook is a format that reads back the rows of its own files, in a form that is equal for equal rows.
type workbook interface {
	ReadWritten(ctx context.Context, file io.ReaderAt, size int64, visit func(row []byte)) error
}

var errSequential = errors.New("the storage does not support random access")

// readWorkbook adds the number of a workbook's rows to r.Rows, and passes each to f.Row if that is set.
func (f File) readWorkbook(ctx context.Context, as workbook, r *Result) error {
	at, ok := f.Reader.(io.ReaderAt)
	if !ok {
		return errSequential
	}

	return as.ReadWritten(ctx, at, f.Size, func(row []byte) {
		r.Rows++
		if f.Row != nil {
			f.Row(row)
		}
	})
}

// readText decompresses a text file, adds the number of records to r.Rows, and passes each to f.Row
// if that is set.
func (f File) readText(as format.Text, raw io.Reader, r *Result) error {
	plain, err := as.Compression().Of(f.Name).NewReader(raw)
	if err != nil {
		return err
	}
	defer plain.Close()

	var text io.Reader = plain
	if t, ok := as.(transcoder); ok {
		text = t.ToUTF8(plain)
	}
	if framed, ok := as.(framer); ok {
		text = framed.ToLines(text)
	}

	// Skip what precedes the first record, such as a byte order mark or a header line.
	in := bufio.NewReaderSize(text, headBytes)
	start, err := in.Peek(headBytes)
	if err != nil && err != io.EOF {
		return err
	}
	head, err := as.Head(start, err == io.EOF)
	if err != nil {
		return err
	}
	_, _ = in.Discard(head) // the bytes are buffered

	normalize := func(record []byte) []byte { return record }
	if n, ok := as.(normalizer); ok {
		normalize = n.Normalize
	}

	var chunk format.Chunk
	chunker := format.NewChunker(in, as, 0)
	for {
		chunk, err = chunker.Next(chunk.Data, format.Limit{})
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}

		// f.Row needs one record at a time. Without it, the whole chunk is counted at once.
		for rest := chunk.Data; len(rest) > 0; {
			end := len(rest)
			if first := as.After(rest, 1); f.Row != nil && first > 0 {
				end = first
			}
			_, rows := as.Rows(rest[:end], math.MaxInt)
			r.Rows += int64(rows)
			if f.Row != nil && rows > 0 {
				f.Row(normalize(rest[:end]))
			}
			rest = rest[end:]
		}
	}
}

// readTable counts the rows of a file in a table format. If f.Row is set, it also decodes the rows
// and passes each to f.Row.
func (f File) readTable(ctx context.Context, as format.Table, r *Result) error {
	at, ok := f.Reader.(io.ReaderAt)
	if !ok {
		return errSequential
	}
	table, err := as.OpenTable(at, f.Size)
	if err != nil {
		return err
	}

	// The metadata of the row groups is enough to count the rows.
	for _, g := range table.Groups() {
		r.Rows += g.Rows
	}
	if f.Row == nil || r.Rows == 0 {
		return nil
	}

	r.Columns = slices.Clone(table.Columns())
	for i := range r.Columns {
		c := &r.Columns[i]
		if i < len(f.Types) {
			c.Type = f.Types[i].Type
			c.Cast = columnar.CastExact
		} else if c.Type.Kind == 0 { // a column without a type holds only NULLs
			c.Type.Kind = columnar.String
		}
	}

	rows, err := table.NewReader(format.Reading{Schema: &columnar.Schema{Columns: r.Columns}}, 0, r.Rows)
	if err != nil {
		return err
	}
	defer rows.Close()

	var b columnar.Batch
	var row []byte
	cursors := make([]columnar.Cursor, len(r.Columns))
	for ctx.Err() == nil {
		_, err := rows.Next(math.MaxInt32, &b)
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}

		for i, c := range r.Columns {
			cursors[i].Reset(&b.Columns[i], c.Type)
		}
		for range b.Rows {
			row = row[:0]
			for i := range cursors {
				row = multiset.AppendValue(row, &b, &cursors[i])
			}
			f.Row(row)
		}
	}

	return ctx.Err()
}
