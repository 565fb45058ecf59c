package sqldb

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

const (
	// blockBytes is the size at which a block is full. It also limits a block's number of rows.
	blockBytes = 256 << 10
	// maxBlockBytes keeps offsets within 32 bits, with room for the text that casts append.
	maxBlockBytes = math.MaxInt32
)

// block holds the undecoded cells (length-prefixed values) of consecutive rows.
type block struct {
	step   source.Step
	data   []byte
	starts []uint32 // offset of each row
}

func (b *block) Step() source.Step { return b.step }

// reader implements source.Reader for one part of a snapshot. Its positions are row numbers.
type reader struct {
	snapshot *snapshot
	split    int // index into snapshot.parts
	rows     Rows
	cancel   context.CancelFunc // cancels the query
	at       int64              // number of rows returned so far
	err      error              // sticky, so that a failure is never followed by io.EOF
}

// Open implements source.Source. It starts the query for one part, which can be read only from its
// beginning.
func (s *snapshot) Open(ctx context.Context, r runstate.Range) (source.Reader, error) {
	if r.From != 0 {
		return nil, source.ErrNotReplayable
	}

	part := s.relation.Where(s.window).Where(s.parts[r.Split].Where)
	part.Order = s.order
	opened, err := s.read(ctx, r.Split, part)
	if err != nil {
		return nil, err
	}
	return opened, nil
}

// read starts the query for some rows of a split.
func (s *snapshot) read(ctx context.Context, split int, part Relation) (*reader, error) {
	// The query outlives this call, so it runs under the snapshot's context. ctx can cancel it only
	// until read returns.
	running, cancel := context.WithCancel(context.WithValue(s.ctx, tempDirKey{}, s.plan.TempDir()))
	defer context.AfterFunc(ctx, cancel)()

	rows, err := s.db.Read(running, part, s.selected)
	if err != nil {
		cancel()
		return nil, s.failed(err)
	}
	return &reader{snapshot: s, split: split, rows: rows, cancel: cancel}, nil
}

// Next implements source.Reader. It collects rows until the block is full, the limit is reached or
// the result ends. If ctx ends during the call, the query is cancelled.
func (r *reader) Next(ctx context.Context, limit format.Limit, reuse source.Block) (source.Block, error) {
	if err := cmp.Or(ctx.Err(), r.snapshot.ctx.Err()); err != nil {
		return nil, err
	}
	if r.err == io.EOF {
		return nil, io.EOF
	}
	defer context.AfterFunc(ctx, r.cancel)()

	b, ok := reuse.(*block)
	if !ok {
		b = &block{}
		if r.at > 0 { // the first block grows as needed, since most tables of a database are small
			b.data = make([]byte, 0, blockBytes+blockBytes/32)
		}
	}
	b.data, b.starts = b.data[:0], b.starts[:0]

	maxBytes := min(cmp.Or(limit.Bytes, blockBytes), blockBytes)
	maxRows := min(cmp.Or(limit.Rows, blockBytes), blockBytes)
	var rows int64
	monitor := stall.From(ctx) // told of each row, since a slow query may take minutes to fill a block
	for r.err == nil && rows < maxRows && int64(len(b.data)) < maxBytes {
		start := uint32(len(b.data))
		b.data, r.err = r.rows.Append(b.data)
		if r.err == nil {
			b.starts = append(b.starts, start)
			rows++
			monitor.Advance()
		}
	}

	size := int64(len(b.data))
	switch {
	case r.err != nil && r.err != io.EOF:
		return nil, r.snapshot.failed(fmt.Errorf("after %d rows: %w", r.at+rows, r.err))
	case rows == 0:
		return nil, io.EOF
	case size > maxBlockBytes:
		return nil, &format.DataError{
			File:   r.snapshot.partName(r.split),
			Offset: format.Unplaced,
			Row:    r.at + rows,
			Reason: advice.Plain("the row exceeds 2 GiB"),
		}
	}

	// If the part has an estimated size, report progress in the units of that estimate.
	b.step = source.Step{To: r.at + rows, Rows: rows, Bytes: size, Size: size, Read: size}
	if r.snapshot.parts[r.split].Rows > 0 {
		b.step.Read = r.snapshot.Size(runstate.Range{Split: r.split, From: r.at, To: b.step.To})
	}
	r.at = b.step.To
	return b, nil
}

// NewDecoder implements source.Reader. The decoder's errors name this reader's part.
func (r *reader) NewDecoder() (source.Decoder, error) {
	return r.snapshot.adviseOnFilter(r.snapshot.newDecoder(r.snapshot.partName(r.split)))
}

// KeepsUp implements features.PacedReader. It reports whether the rows are known to be consumed
// faster than the server sends them.
func (r *reader) KeepsUp() bool {
	rows, ok := r.rows.(features.PacedReader)
	return ok && rows.KeepsUp()
}

// Digest implements source.Reader. A snapshot is never read again, so it needs no digest.
func (r *reader) Digest() string { return "" }

// Close cancels the query and releases its result.
func (r *reader) Close() error {
	r.cancel()
	r.rows.Close()
	return nil
}
