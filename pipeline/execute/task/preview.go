package task

import (
	"context"
	"errors"
	"io"
	"math"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline/expr/transform"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// AllRows makes Preview read the whole source.
const AllRows = math.MaxInt64

// Previewed is what Preview has read.
type Previewed struct {
	Rows, Filtered int64              // the rows that were written, and those that the filter removed
	Rejected       []source.Rejected  // the records that a run would reject
	Ranges         []runstate.Range   // the ranges that were read to their end
	Aggregates     transform.Partials // of the plan's checks, if all rows were wanted
}

// Preview writes the first rows of a source to out in the format f, after applying the plan's filter
// and select list. It stages nothing. Its errors show only values that the plan publishes.
func Preview(ctx context.Context, p plan.Plan, src source.Source, rows int64, f format.Writer, out io.Writer) (none Previewed, _ error) {
	splits, err := src.Split(ctx)
	if err != nil {
		return none, err
	}

	schema, err := p.Schema()
	if err != nil {
		return none, err
	}
	head, err := src.Head(ctx)
	if err != nil {
		return none, err
	}
	encoder, err := f.NewEncoder(out, format.Target{Schema: schema, Head: head})
	if err != nil {
		return none, err
	}

	v := &preview{plan: p, encoder: encoder, wanted: rows}
	if rows == AllRows {
		v.aggregator, err = newAggregator(ctx, p)
		if err != nil {
			return none, err
		}
		defer func() { _ = v.aggregator.close() }() // it has only read
	}

	err = v.read(ctx, src, splits)
	for i, r := range v.Rejected {
		v.Rejected[i].Err = p.MaskedCopy(r.Err)
	}
	if err != nil {
		return v.Previewed, p.Mask(err)
	}
	return v.Previewed, encoder.Close()
}

// preview is the state of one Preview call.
type preview struct {
	Previewed
	plan       plan.Plan
	encoder    format.Encoder
	aggregator *aggregator
	wanted     int64 // the total number of rows to write
}

// left returns the number of rows that are still wanted.
func (v *preview) left() int64 { return v.wanted - v.Rows }

// limit returns the size of the next block to read. It grows with the number of rows filtered so
// far, so that a selective filter gets large blocks.
func (v *preview) limit(filtered int64) format.Limit {
	if v.wanted == AllRows {
		return format.Limit{}
	}
	return format.Limit{Rows: max(v.left(), filtered)}
}

// read writes the rows of the splits, in order, until no more are wanted.
func (v *preview) read(ctx context.Context, src source.Source, splits []runstate.Split) error {
	for i, s := range splits {
		if v.left() <= 0 {
			return nil
		}

		r := runstate.Range{Split: i, From: s.From, To: s.To}
		if s.To == runstate.Unknown {
			r.To = runstate.Endless
		}
		if err := v.readRange(ctx, src, r); err != nil {
			return err
		}
	}
	return nil
}

// readRange writes the rows of r until no more are wanted. If it reaches the end of r, it adds the
// range and its digest to v.Ranges.
func (v *preview) readRange(ctx context.Context, src source.Source, r runstate.Range) (err error) {
	reader, err := src.Open(ctx, r)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, reader.Close()) }()

	var decoder Decoder
	if err := decoder.Use(&v.plan, reader); err != nil {
		return err
	}
	schema, err := v.plan.Schema()
	if err != nil {
		return err
	}

	ended := false // the decoder has been told that the input has ended
	var block source.Block
	batch := &columnar.Batch{}
	read := runstate.Range{Split: r.Split, From: r.From, To: r.From}
	for filtered := int64(0); v.left() > 0; filtered += int64(decoder.Filtered) {
		if err := ctx.Err(); err != nil {
			return err
		}

		block, err = reader.Next(ctx, v.limit(filtered), block)
		if err == io.EOF && (ended || !decoder.InPair()) {
			read.Digest = reader.Digest()
			v.Ranges = append(v.Ranges, read)
			return nil
		}

		ended = err == io.EOF
		switch {
		case ended:
			block = nil // makes the decoder yield the row that it has held back
		case err != nil:
			return err
		default:
			read.To = block.Step().To
		}

		rejected, err := v.aggregator.decode(ctx, &decoder, block, batch, &v.Aggregates)
		if err != nil {
			return err
		}
		v.Rejected = append(v.Rejected, rejected...)
		if len(v.Rejected) > 0 {
			if err := v.plan.CheckRejects(int64(len(v.Rejected)), v.Rejected[0].Err); err != nil {
				return err
			}
		}

		// Reading ahead for a filter, or a row that was held back, can yield more rows than wanted.
		if (v.plan.Where != "" || v.plan.Pairs()) && int64(batch.Rows) > v.left() {
			batch.Truncate(schema.Columns, int(v.left()))
		}

		v.Rows += int64(batch.Rows)
		v.Filtered += int64(decoder.Filtered)
		if err := format.Encode(v.encoder, batch); err != nil {
			return decoder.Place(ctx, err)
		}
	}
	return nil
}
