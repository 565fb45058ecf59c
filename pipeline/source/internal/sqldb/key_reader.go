package sqldb

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/keyranges"
	"github.com/clinkctl/clinkctl/runstate"
)

const (
	// firstRangeRows is the size of a reader's first range, which shows how large the rows are.
	firstRangeRows = 1000
	// maxRangeBytes keeps snapshots short even if checkpoints are large.
	maxRangeBytes = 64 << 20
)

var errLostBoundary = errors.New("the server has not found the row at the end of a key range; " +
	"repeat the command and, if this recurs, remove source.consistency")

// keyReader reads a gap between checkpoints as a series of key ranges, each in its own snapshot.
//
// To the data path, a range looks like a Parquet row group: its blocks leave the position unchanged,
// and a last, empty block advances it. A checkpoint therefore never ends inside a range, and no
// snapshot is open while a checkpoint is completed.
type keyReader struct {
	table    *keyedTable
	db       Keyed
	snapshot *snapshot  // on db; its fields are nil between ranges
	defined  Definition // in that snapshot
	key      Key

	rest     span           // the keys that no completed range has covered
	open     runstate.Range // the same, as positions
	reported boundary       // where the result of the next Digest starts

	current  *keyRange // nil between ranges
	rowBytes int64     // the average in the previous range; 0 before the first
	broken   bool      // the session has had an error, and must not be reused
}

// keyRange is a range that is being read.
type keyRange struct {
	rows  *reader
	to    boundary
	last  bool // it completes the gap
	bytes int64
}

// Open implements source.Source. It takes the snapshot of the gap's first range.
func (t *keyedTable) Open(ctx context.Context, open runstate.Range) (source.Reader, error) {
	gap, err := t.gap(open)
	if err != nil {
		return nil, err
	}

	db := t.sessions.take()
	db.UsePlan(t.plan)
	r := &keyReader{table: t, db: db, rest: gap, open: open, reported: gap.From}
	r.snapshot = &snapshot{
		ctx:      t.sessions.ctx,
		db:       db,
		dialect:  t.sessions.dialect,
		plan:     t.plan,
		relation: Relation{Table: t.layout.Table, Only: t.layout.Only, Filter: t.layout.Filter},
		parts:    []Part{{}},
	}

	err = r.takeSnapshot(ctx)
	if err == nil {
		err = r.snapshot.Bind(ctx, t.plan)
	}
	if err != nil {
		return nil, errors.Join(r.fail(err), r.Close())
	}
	return r, nil
}

// takeSnapshot begins a transaction, unless there is one, and checks that the table is still what it
// was when the run began.
func (r *keyReader) takeSnapshot(ctx context.Context) error {
	s := r.snapshot
	if s.fields != nil {
		return nil
	}

	err := s.begin(ctx)
	if reply, _ := errors.AsType[cause.Reply](err); reply.Cause == cause.MissingTable {
		return keyranges.ErrRedefined
	}
	if err != nil {
		return s.failed(err)
	}

	defined, err := r.db.Define(ctx, s.relation)
	if err != nil {
		return s.failed(err)
	}
	journaled := r.table.layout
	if runstate.DigestOf([]byte(defined.Facts)) != journaled.Definition || len(defined.Key) < journaled.KeyColumns {
		return keyranges.ErrRedefined
	}

	r.defined = defined
	r.key = defined.Key[:journaled.KeyColumns]
	return nil
}

// Next implements source.Reader. limit only determines the size of a new range.
func (r *keyReader) Next(ctx context.Context, limit format.Limit, reuse source.Block) (source.Block, error) {
	if r.rest.From.End {
		return nil, io.EOF
	}
	if r.current == nil {
		if err := r.beginRange(ctx, r.rowsFor(limit)); err != nil {
			return nil, r.fail(err)
		}
	}

	spare, _ := reuse.(keyBlock)
	next, err := r.current.rows.Next(ctx, format.Limit{}, spare.rows)
	if err == io.EOF {
		return r.endRange(ctx)
	}
	if err != nil {
		return nil, r.fail(err)
	}

	step := next.Step()
	r.current.bytes += step.Bytes
	read := r.table.Size(runstate.Range{From: step.To - step.Rows, To: step.To})
	return keyBlock{rows: next, step: source.Step{To: r.open.From, Size: step.Size, Read: read}}, nil
}

// rowsFor returns the number of rows for a range that fills the room left in a checkpoint.
func (r *keyReader) rowsFor(room format.Limit) int64 {
	rows := int64(firstRangeRows)
	if r.rowBytes > 0 {
		bytes := int64(maxRangeBytes)
		if room.Bytes > 0 {
			// Aim a little too high, because falling short would take one more range.
			bytes = min(bytes, room.Bytes+room.Bytes/20)
		}
		rows = bytes/r.rowBytes + 1
	}

	if room.Rows > 0 {
		return min(rows, room.Rows)
	}
	return rows
}

// beginRange chooses the end of a range with the given number of rows, and starts its query.
func (r *keyReader) beginRange(ctx context.Context, rows int64) error {
	if err := r.takeSnapshot(ctx); err != nil {
		return err
	}

	s := r.snapshot
	next := &keyRange{to: r.rest.To, last: true}

	// Every range takes at least one position, so the gap's last position must take all that is left.
	if len(r.key) > 0 && r.open.To-r.open.From > 1 {
		rest := r.key.Between(s.dialect, s.relation, r.rest.From.After, r.rest.To.After)
		query := r.key.InKeyOrder(s.dialect, rest, fmt.Sprintf("LIMIT 2 OFFSET %d", rows-1))
		found, err := r.db.Query(ctx, query, rest.Args...)
		if err != nil {
			return s.failed(err)
		}
		if hasMore := len(found.Rows) == 2; hasMore {
			next = &keyRange{to: boundary{After: BoundOf(found.Rows[0])}}
		}
	}

	opened, err := s.read(ctx, 0, r.key.Between(s.dialect, s.relation, r.rest.From.After, next.to.After))
	if err != nil {
		return err
	}
	opened.at = r.open.From // errors continue the row numbers of the earlier ranges
	next.rows = opened
	r.current = next
	return nil
}

// endRange releases the snapshot of a range whose rows are all read, and returns the empty block that
// advances the position.
func (r *keyReader) endRange(ctx context.Context) (source.Block, error) {
	ended := r.current
	r.current = nil
	_ = ended.rows.Close() // the result is complete

	warnings, _ := r.snapshot.Check(ctx, nil) // it cannot fail
	r.table.warn(warnings)

	rows := ended.rows.at - r.open.From
	isReloaded, err := r.isReloaded(ctx, ended, rows)
	if err == nil && !ended.last {
		ended.to.Sample, err = r.sampleUpTo(ctx, ended.to.After)
	}
	if err == nil {
		err = r.snapshot.end(ctx)
	}
	if err != nil {
		return nil, r.fail(r.snapshot.failed(err))
	}
	if isReloaded {
		return nil, r.fail(r.awaitLoad(ctx))
	}

	// One row proves that the new boundary is above the previous one, so that no two ranges overlap.
	if rows == 0 && !ended.last {
		return nil, r.fail(r.snapshot.failed(errLostBoundary))
	}

	// A gap before another checkpoint has a fixed number of positions, whatever its rows are now.
	step := source.Step{To: min(r.open.From+max(1, rows), r.open.To-1)}
	if ended.last && r.open.To != runstate.Endless {
		step.To = r.open.To
	}

	// A split's last range does not count, so that its checkpoint stays open to record the end.
	if !ended.to.End {
		step.Rows = rows
		step.Bytes = ended.bytes
	}

	r.open.From = step.To
	r.rest.From = ended.to
	r.rowBytes = max(1, ended.bytes/max(1, rows))
	return keyBlock{rows: &block{}, step: step}, nil
}

// fail notes that the session is unusable, and marks err as an error of the source.
func (r *keyReader) fail(err error) error {
	r.broken = true
	if _, isBadRow := errors.AsType[*format.DataError](err); isBadRow || errors.Is(err, keyranges.ErrRedefined) || errors.Is(err, keyranges.ErrEmptied) {
		return err
	}
	return keyranges.ReadError{Err: err}
}

// Digest implements source.Reader. It returns the span of the ranges since its previous call.
func (r *keyReader) Digest() string {
	text, _ := json.Marshal(span{From: r.reported, To: r.rest.From}) // bytes can always be encoded
	r.reported = r.rest.From
	return string(text)
}

// KeepsUp implements features.PacedReader.
func (r *keyReader) KeepsUp() bool { return r.current != nil && r.current.rows.KeepsUp() }

// NewDecoder implements source.Reader.
func (r *keyReader) NewDecoder() (source.Decoder, error) {
	decoder, err := r.snapshot.adviseOnFilter(r.snapshot.newDecoder(r.snapshot.name()))
	return keyDecoder{decoder}, err
}

// Close passes the session on to another reader, or disconnects it if it is not between two ranges.
func (r *keyReader) Close() error {
	if r.current != nil {
		_ = r.current.rows.Close() // its rows are discarded
	}

	if r.broken || r.snapshot.fields != nil {
		_ = r.db.Close() // the server rolls back in any case
	} else {
		r.table.sessions.put(r.db)
	}
	return nil
}

// keyBlock is a block of a range, with the step that the data path sees.
type keyBlock struct {
	rows source.Block
	step source.Step
}

func (b keyBlock) Step() source.Step { return b.step }

// keyDecoder decodes a keyBlock.
type keyDecoder struct{ source.Decoder }

func (d keyDecoder) Decode(ctx context.Context, b source.Block, out *columnar.Batch) ([]source.Rejected, error) {
	return d.Decoder.Decode(ctx, b.(keyBlock).rows, out)
}
