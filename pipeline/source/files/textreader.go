package files

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"sync"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// textReader takes whole records out of a range of a file of text.
type textReader struct {
	text
	f        file
	head     []byte
	from     *stream
	end      int64 // of the range
	within   bool  // the range ends before the file does, so at a record's end
	chunker  *format.Chunker
	hash     *runstate.Hasher
	most     int64 // records of a block; 0: as many as there are in it
	row      int64 // number in the file of the next record, from 1; 0 where nobody asks
	lines    lineCount
	decoders decoders
}

// A block has at most so many values where there are many columns: of most of them, a record of a few bytes may say nothing.
const (
	manyColumns = 200
	blockValues = 1 << 22
)

// textBlock is a chunk.
type textBlock struct {
	format.Chunk
	step  source.Step
	row   int64 // number in the file of its first record, from 1; 0 where nobody asks
	lines int64 // line feeds of the range before it, if countsLines

	extended []byte // the records with their partition columns, in passthrough mode
}

func (b *textBlock) Step() source.Step { return b.step }

func (t text) open(ctx context.Context, f file, r runstate.Range) (source.Reader, error) {
	t, head, err := t.body(ctx, f)
	if err != nil {
		return nil, err
	}
	reader := &textReader{text: t, f: f, head: head, end: r.To, within: r.To < f.Size && t.seekable(f), hash: runstate.NewHasher()}
	if n := int64(len(t.plan.Columns)); n > manyColumns {
		reader.most = blockValues / n
	}
	reader.lines.before = sync.OnceValues(func() (int64, error) {
		_, line, err := t.countLines(ctx, f, 0, r.From)
		return line - 1, err
	})
	reader.decoders.make = func() (*textDecoder, error) { return reader.newDecoder(ctx, head) }
	if err := reader.decoders.first(); err != nil {
		return nil, err
	}
	if t.plan.Uses(plan.VarRow) {
		if reader.row, err = t.recordsBefore(ctx, f, r.From); err != nil {
			return nil, err
		}
		reader.row++
	}
	if reader.from, err = t.stream(ctx, f, r.From); err != nil {
		return nil, err
	}
	t.expectReadTo(reader.from, f, r.To)
	if t.piped != nil {
		reader.from.limited.R = t.piped.Consume(f.Size - reader.from.limited.N)
	}
	reader.chunker = format.NewChunker(t.upTo(reader.from, r.From, r.To), t.format, 0)
	reader.chunker.At = r.From
	return reader, nil
}

// recordsBefore counts the records of a file up to a position, by reading it.
func (t text) recordsBefore(ctx context.Context, f file, at int64) (records int64, err error) {
	if at <= int64(f.Head) {
		return 0, nil
	}
	r, err := t.stream(ctx, f, int64(f.Head))
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	chunker := format.NewChunker(io.LimitReader(r, at-int64(f.Head)), t.format, 0)
	chunker.At = int64(f.Head)
	var buf []byte
	for {
		chunk, err := chunker.Next(buf, format.Limit{Rows: math.MaxInt64})
		if err == io.EOF {
			return records, nil
		}
		if err != nil {
			return 0, t.located(ctx, f, err)
		}
		records += chunk.Rows
		buf = chunk.Data
		if err := ctx.Err(); err != nil {
			return 0, err
		}
	}
}

func (r *textReader) Next(ctx context.Context, limit format.Limit, again source.Block) (source.Block, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	b, ok := again.(*textBlock)
	if !ok {
		b = &textBlock{}
	}
	if b.Data == nil && r.plan.Select != "" && r.f.Size >= smallFile {
		b.Data = make([]byte, 0, format.BlockSize*3/2) // computed text is appended to the block, which would otherwise be copied
	}
	if r.most > 0 {
		limit.Rows = min(cmp.Or(limit.Rows, r.most), r.most)
	}
	if r.row > 0 && limit.Rows == 0 {
		limit.Rows = math.MaxInt64 // so that they are counted
	}
	kept := r.from.passed()
	chunk, err := r.nextChunk(r.f, r.chunker, b.Data, limit)
	if err == io.EOF {
		return nil, err
	}
	if err != nil {
		return nil, r.changedWhileRead(ctx, r.f.Path, r.locatedIn(ctx, err, nil, r.chunker.At, r.lines.passed))
	}
	if r.within && chunk.Source < int64(len(chunk.Data)) {
		return nil, fmt.Errorf("%w: %s no longer has a record boundary at byte %d", source.ErrChanged, r.f.Path, chunk.At+chunk.Source)
	}
	_, _ = r.hash.Write(chunk.Data[:chunk.Source]) // cannot fail; before a decoder, which may change the bytes
	*b = textBlock{Chunk: chunk, extended: b.extended, row: r.row, lines: r.lines.passed,
		step: source.Step{To: chunk.At + chunk.Source, Bytes: chunk.Source, Rows: chunk.Rows, Read: chunk.Source, Size: int64(len(chunk.Data))}}
	if !r.seekable(r.f) {
		b.step.Read = r.from.passed() - kept + r.from.unreported
		r.from.unreported = 0
	}
	if r.most > 0 {
		b.step.Size = max(b.step.Size, chunk.Rows*int64(len(r.plan.Columns)))
	}
	if r.row > 0 {
		r.row += chunk.Rows
	}
	if r.countsLines() {
		r.lines.passed += int64(bytes.Count(chunk.Data, lineFeed))
	}
	return b, nil
}

func (r *textReader) Digest() string {
	d := r.hash.Digest()
	r.hash = runstate.NewHasher()
	return d
}

// NewDecoder is as source.Reader has it.
func (r *textReader) NewDecoder() (source.Decoder, error) { return r.decoders.next() }

// Absent is as format.Absent has it, if the format tells.
func (r *textReader) Absent() ([]string, bool) { return r.decoders.absent() }

// Close also drops the buffers, because decoders and blocks that are waiting for one keep r alive.
func (r *textReader) Close() error {
	from := r.from
	if from == nil {
		return nil
	}
	r.from, r.chunker = nil, nil
	return from.Close()
}
