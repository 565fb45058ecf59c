package files

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strconv"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/spill"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// text is the layout of text. Positions are bytes of the text, which of a compressed file are those it becomes.
type text struct {
	*fileSource
	format format.Text
}

// compression is how a file is compressed.
func (t text) compression(f file) format.Compression {
	if t.piped != nil {
		return format.Uncompressed
	}
	return cmp.Or(f.Compression, t.format.Compression().Of(t.plainName(f)))
}

// stream reads the text of a file from a position on, up to the end that the file had when it was found.
func (t text) stream(ctx context.Context, f file, from int64) (*stream, error) {
	if t.converted != nil {
		return t.convertedStream(ctx, f, from)
	}
	c := t.compression(f)
	at := from
	if !t.seekable(f) {
		at = 0
	}
	kept, err := t.openBytes(ctx, f.Path, at)
	if err != nil {
		return nil, err
	}
	s := &stream{kept: kept, limited: io.LimitedReader{R: stall.From(ctx).Reader(kept), N: f.Size - at}}
	var stored io.Reader = &s.limited
	if c != format.Uncompressed {
		stored, s.release = t.buffers.reader(stored)
	}
	if t.encrypted() {
		stored, err = t.decryptStream(ctx, f, s, stored)
	}
	if err == nil {
		s.ReadCloser, err = c.NewReader(stored)
	}
	if err == nil {
		s.ReadCloser, err = f.normalize(s.ReadCloser)
	}
	if err == nil {
		s.ReadCloser, err = t.withLineEnds(f, s.ReadCloser)
	}
	if err == nil && from > at {
		_, err = io.CopyN(io.Discard, s, from)
		if err == io.EOF {
			err = fmt.Errorf("%w: %s was truncated before byte %d", source.ErrChanged, f.Path, from)
		}
	}
	if err != nil {
		if s.ReadCloser == nil {
			s.ReadCloser = io.NopCloser(nil)
		}
		return nil, errors.Join(t.inFile(f.Path, err), s.Close())
	}
	s.begin = s.limited.N
	return s, nil
}

// expectReadTo lets the stream of a remote file fetch ahead, up to a position of the text.
func (t text) expectReadTo(s *stream, f file, to int64) {
	remote, ok := s.kept.(*remoteFile)
	if !ok {
		return
	}

	if !t.seekable(f) {
		to = f.Size
	}
	remote.streamEnd = min(to, f.Size)
}

// stream is the text of a file.
type stream struct {
	io.ReadCloser
	kept    io.Closer
	limited io.LimitedReader // of the bytes that are kept
	begin   int64
	release func() // returns the decompressor's input buffer; may be nil

	verified *os.File // the plaintext of a message, or nil

	unreported int64 // the size of a converted file, until progress has counted it
}

// passed is how many of the bytes that are kept were read for the text since the stream was opened.
func (s *stream) passed() int64 { return s.begin - s.limited.N }

func (s *stream) Close() error {
	err := errors.Join(s.ReadCloser.Close(), s.kept.Close())
	spill.Close(s.verified)
	if s.release != nil {
		s.release()
		s.release = nil
	}
	return err
}

// maxHead bounds what may stand before a file's first record, in bytes.
const maxHead = 16 << 20

// measure reads what stands before a file's first record.
func (t text) measure(ctx context.Context, f *file) error {
	start, whole, err := t.detect(ctx, f)
	if err == nil {
		err = t.addConversionWarnings(ctx, f)
	}
	if err == nil {
		t, err = t.in(*f)
	}
	for {
		if err != nil {
			return err
		}
		var n int
		if n, err = t.format.Head(start, whole); errors.Is(err, format.ErrShort) && !whole && len(start) < maxHead {
			start, whole, err = t.start(ctx, *f, 4*int64(len(start)))
			continue
		}
		if err != nil {
			return t.located(ctx, *f, err)
		}
		f.Head, f.HeadDigest = n, f.headDigest(start[:n])
		f.Blank = whole && n == len(start) && len(t.format.CopyHead(start)) == 0
		f.empty = t.findEmpty(ctx, *f, start)
		return nil
	}
}

// start reads the first size bytes of a file's text; all of it if whole.
func (t text) start(ctx context.Context, f file, size int64) (start []byte, whole bool, err error) {
	r, err := t.stream(ctx, f, 0)
	if err != nil {
		return nil, false, err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	start, err = io.ReadAll(io.LimitReader(r, size+1))
	if err != nil {
		return nil, false, t.located(ctx, f, err)
	}
	whole = int64(len(start)) <= size
	if t.piped != nil { // its size is unknown
		return start[:min(int64(len(start)), size)], whole, nil
	}
	if whole && r.limited.N > 0 && t.compression(f) == format.Uncompressed && !t.encrypted() {
		return nil, false, fmt.Errorf("%w: %s was truncated at byte %d", source.ErrChanged, f.Path, len(start))
	}
	return start[:min(int64(len(start)), size)], whole, nil
}

// split cuts a file at the ends of records, which are found by reading the file. A compressed file is one piece, whose end is
// known when it has been read.
func (t text) split(ctx context.Context, f file, piece int64) (splits []runstate.Split, err error) {
	sp := runstate.Split{Part: f.Path, From: int64(f.Head), To: f.Size}
	if t.piped != nil || !t.seekable(f) {
		sp.To = runstate.Unknown
		return []runstate.Split{sp}, nil
	}
	if sp.To, err = t.bodyEnd(ctx, f); err != nil {
		return nil, err
	}
	if piece <= 0 || sp.To-sp.From <= piece {
		return []runstate.Split{sp}, nil
	}
	if t, _, err = t.body(ctx, f); err != nil {
		return nil, err
	}
	r, err := t.stream(ctx, f, sp.From)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	chunker := format.NewChunker(t.upTo(r, sp.From, sp.To), t.format, 0)
	chunker.At = sp.From
	var buf []byte
	for {
		chunk, err := chunker.Next(buf, format.Limit{Bytes: sp.From + piece - chunker.At})
		if err == io.EOF {
			return append(splits, sp), nil
		}
		if err != nil {
			return nil, t.located(ctx, f, err)
		}
		buf = chunk.Data
		if at := chunk.At + chunk.Source; at-sp.From >= piece && at < sp.To {
			splits = append(splits, runstate.Split{Part: f.Path, From: sp.From, To: at})
			sp.From = at
		}
		if err := ctx.Err(); err != nil {
			return nil, err
		}
	}
}

func (t text) splitCost(f file, piece int64) (opens bool, bytes int64) {
	if t.piped != nil || !t.seekable(f) {
		return false, 0
	}
	if piece > 0 && f.Size > piece {
		return true, f.Size
	}
	return t.footerLines() > 0, 0
}

// heads reads only the files whose header or dialect differs from that of the one before.
func (t text) heads(ctx context.Context, files []file) (first []byte, err error) {
	for i, f := range files {
		if first != nil && sameStart(f, files[i-1]) {
			continue
		}
		if first, err = t.head(ctx, f, first); err != nil {
			return nil, err
		}
	}
	return first, nil
}

func sameStart(a, b file) bool {
	return a.HeadDigest == b.HeadDigest && a.Blank == b.Blank && maps.Equal(a.Dialect, b.Dialect)
}

// head returns the header line, without what precedes it. first is its result for the files before.
func (t text) head(ctx context.Context, f file, first []byte) ([]byte, error) {
	t, err := t.in(f)
	if err != nil {
		return nil, err
	}
	head, alone, err := t.headBytes(ctx, f)
	if err != nil {
		return nil, err
	}
	if _, err := t.format.NewDecoder(format.Reading{Schema: t.projection.Read, Head: head}); err != nil {
		return nil, t.located(ctx, f, err)
	}
	line := t.format.CopyHead(head)
	if alone && len(line) == 0 { // a file without a record or a header contradicts nothing
		return first, nil
	}
	if first == nil {
		return append([]byte{}, line...), nil
	}
	if len(t.plan.Columns) > 0 {
		return first, nil
	}
	other := t.firstWithText()
	if !sameDialect(f, other) {
		return nil, adviseParsing(&format.DataError{File: f.Path, Line: 1,
			Reason: advice.Textf("the dialect differs from that of %s, but passthrough needs a single dialect", other.Path)})
	}
	// Titles may differ, so put the first header below this file's.
	title := head
	for len(t.format.CopyHead(title)) > 0 { // the header's text may recur in the lines below it
		title = title[:max(0, bytes.LastIndex(title, bytes.TrimSuffix(line, lineFeed)))]
	}
	if !t.format.SameHead(slices.Concat(title, first), head) {
		return nil, adviseParsing(&format.DataError{File: f.Path, Line: 1, Value: string(bytes.TrimSpace(line)),
			Reason: advice.Textf("differs from the header of %s, but passthrough needs identical headers", other.Path)})
	}
	return first, nil
}

// adviseParsing adds the remedy to an error about files whose records cannot be copied into one output.
func adviseParsing(e *format.DataError) error {
	parse := advice.Value("source.sample_rows", strconv.Itoa(plan.DefaultSampleRows))
	e.Advice = advice.Textf("to parse the files and match their columns by name, use %s, or declare the columns", parse)
	return e
}

// firstWithText returns the first file that is not blank.
func (t text) firstWithText() file {
	return t.print.Files[max(0, slices.IndexFunc(t.print.Files, func(f file) bool { return !f.Blank && !f.Ignored }))]
}

func (text) copied(head []byte) []byte { return head }

// headBytes reads what stands before a file's first record, which must be what was there when the run was begun. alone: no
// record follows.
func (t text) headBytes(ctx context.Context, f file) (head []byte, alone bool, err error) {
	head, alone, err = t.start(ctx, f, int64(f.Head))
	if err != nil {
		return nil, false, err
	}
	if f.headDigest(head) != f.HeadDigest {
		return nil, false, fmt.Errorf("%w: the header of %s was modified", source.ErrChanged, f.Path)
	}
	return head, alone, nil
}

// size of a piece of a compressed file is that of the file: where a position is in it is not known.
func (t text) size(f file, r runstate.Range) int64 {
	if t.piped != nil {
		return 0
	}
	if !t.seekable(f) {
		return f.Size
	}
	return r.To - r.From
}

// infer samples the first files.
func (t text) infer(ctx context.Context) ([]columnar.Column, error) {
	inferrer, ok := t.format.(format.Inferrer)
	if !ok {
		return nil, nil
	}
	sampler := inferrer.NewSampler()
	rows := t.plan.SampleLimit()
	for _, f := range t.withColumns() {
		n, err := t.sample(ctx, f, sampler, rows)
		if err != nil {
			return nil, err
		}
		if rows -= n; rows <= 0 {
			break
		}
	}
	columns := sampler.Columns()
	for _, c := range columns {
		if c.Sample != nil {
			c.Sample.Rows = t.plan.SampleLimit() - rows
		}
	}
	return columns, nil
}

// sample gives the first rows of a file to a sampler, and tells how many there were.
func (t text) sample(ctx context.Context, f file, sampler format.Sampler, rows int64) (n int64, err error) {
	t, head, err := t.body(ctx, f)
	if err != nil {
		return 0, err
	}
	if s, ok := sampler.(interface{ Use(format.Text) }); ok {
		s.Use(t.format)
	}
	if err := t.addFormats(ctx, f, sampler); err != nil {
		return 0, err
	}
	if err := sampler.AddHead(head); err != nil {
		return 0, t.located(ctx, f, err)
	}
	r, err := t.stream(ctx, f, int64(f.Head))
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	chunker := format.NewChunker(t.upTo(r, int64(f.Head), runstate.Endless), t.format, 0)
	chunker.At = int64(f.Head)
	var buf []byte
	for n < rows {
		chunk, err := t.nextChunk(f, chunker, buf, format.Limit{Rows: rows - n})
		if err == io.EOF {
			break
		}
		if err == nil {
			err = sampler.Sample(chunk.Data, chunk.At)
			if _, refused := errors.AsType[*format.DataError](err); refused && t.plan.RejectsBadRows() {
				err = nil // the record will be rejected, and those around it were looked at
			}
		}
		if err != nil {
			reread := func(ctx context.Context) (io.ReadCloser, error) { return t.stream(ctx, f, chunk.At) }
			return n, t.suggestRefetch(ctx, t.located(ctx, f, err), chunk, reread)
		}
		buf = chunk.Data
		n += chunk.Rows
		if ctx.Err() != nil { // the sample may be the whole source
			return n, ctx.Err()
		}
	}
	return n, nil
}

// digest reads a range again.
func (t text) digest(ctx context.Context, f file, r runstate.Range) (_ string, err error) {
	digest, err := runstate.Verifier(r.Digest)
	if err != nil {
		return "", err
	}
	from, err := t.stream(ctx, f, r.From)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, from.Close()) }()
	n, err := io.Copy(digest, io.LimitReader(from, r.To-r.From))
	if err != nil {
		return "", t.inFile(f.Path, err)
	}
	if n != r.To-r.From {
		return "", fmt.Errorf("%w: %s was truncated at byte %d", source.ErrChanged, f.Path, r.From+n)
	}
	return digest.Digest(), nil
}
