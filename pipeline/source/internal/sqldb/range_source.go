package sqldb

import (
	"context"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// cursorRange is a source for the rows of a snapshot with from < cursor <= to. A large load is
// exported as a series of such ranges; see snapshot.Range.
type cursorRange struct {
	*snapshot
	from, to *columnar.Int128
	before   int64 // rows in the earlier ranges
}

// Split divides the range by cursor value if the database can read several parts. The database's own
// parts divide the table's storage, and a range usually lies within one of them.
func (r *cursorRange) Split(ctx context.Context) ([]runstate.Split, error) {
	splits, err := r.snapshot.Split(ctx)
	if err != nil || len(splits) == 1 {
		return splits, err
	}

	// Keep the number of parts, but give each about the same number of rows. The last part takes
	// whatever remains.
	rows, err := r.count(ctx, r.window)
	if err != nil {
		return nil, r.failed(err)
	}
	from := r.from
	share := max(1, rows/int64(len(r.parts)))
	for i := range r.parts {
		to := r.to
		if i < len(r.parts)-1 {
			if to, err = r.cut(ctx, from, r.to, share); err != nil {
				return nil, r.failed(err)
			}
		}
		r.parts[i].Where = r.cursor.between(from, to)
		r.parts[i].Rows = share
		from = to
	}

	return splits, nil
}

// Open implements source.Source. If the range has a single part, its row numbers continue those of
// the earlier ranges.
func (r *cursorRange) Open(ctx context.Context, part runstate.Range) (source.Reader, error) {
	opened, err := r.snapshot.Open(ctx, part)
	if err != nil || len(r.parts) > 1 { // several parts each count from 1
		return opened, err
	}
	return rangeReader{opened.(*reader), r.before}, nil
}

// rangeReader continues the row numbers of the earlier ranges, for {row} and for errors.
type rangeReader struct {
	*reader
	before int64 // rows in the earlier ranges
}

// NewDecoder implements source.Reader. It returns a rangeDecoder.
func (r rangeReader) NewDecoder() (source.Decoder, error) {
	decoder, err := r.reader.NewDecoder()
	return rangeDecoder{decoder, r.before}, err
}

// rangeDecoder numbers its rows after those of the earlier ranges.
type rangeDecoder struct {
	source.Decoder
	before int64 // rows in the earlier ranges
}

// Decode shifts the block's position, from which the wrapped decoder derives its row numbers, for
// the duration of the call. Other users of the block still see the position within this range.
func (d rangeDecoder) Decode(ctx context.Context, next source.Block, out *columnar.Batch) ([]source.Rejected, error) {
	step := &next.(*block).step
	step.To += d.before
	defer func() { step.To -= d.before }()
	return d.Decoder.Decode(ctx, next, out)
}
