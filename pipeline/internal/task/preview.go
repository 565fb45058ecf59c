package task

import (
	"context"
	"errors"
	"io"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// Preview encodes the first rows of a source to out. It returns the records that a run would reject.
func Preview(ctx context.Context, p plan.Plan, src source.Source, rows int64, f format.Writer, out io.Writer) ([]source.Rejected, error) {
	splits, err := src.Split(ctx)
	if err != nil {
		return nil, err
	}
	schema, err := p.Schema()
	if err != nil {
		return nil, err
	}
	head, err := src.Head(ctx)
	if err != nil {
		return nil, err
	}
	encoder, err := f.NewEncoder(out, format.Target{Schema: schema, Head: head})
	if err != nil {
		return nil, err
	}
	v := &preview{plan: p, encoder: encoder, left: rows}
	if err := v.read(ctx, src, splits); err != nil {
		return v.rejected, err
	}
	return v.rejected, encoder.Close()
}

// preview is the state of one Preview call.
type preview struct {
	plan     plan.Plan
	encoder  format.Encoder
	left     int64 // rows still to write
	rejected []source.Rejected
}

func (v *preview) read(ctx context.Context, src source.Source, splits []runstate.Split) error {
	for i, s := range splits {
		if v.left <= 0 {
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
	ended := false
	// Read ahead by the number of filtered rows, so that a selective filter gets large blocks.
	for filtered := int64(0); v.left > 0; filtered += int64(decoder.Filtered) {
		block, err := reader.Next(ctx, format.Limit{Rows: max(v.left, filtered)}, nil)
		if err == io.EOF && (ended || !decoder.InPair()) {
			return nil
		}
		if ended = err == io.EOF; ended {
			block = nil // for the row that the decoder has held back
		} else if err != nil {
			return err
		}
		batch := &columnar.Batch{}
		rejected, err := decoder.Decode(ctx, block, batch)
		if err != nil {
			return err
		}
		v.rejected = append(v.rejected, rejected...)
		if len(v.rejected) > 0 {
			if err := v.plan.CheckRejects(int64(len(v.rejected)), v.rejected[0].Err); err != nil {
				return err
			}
		}
		if (v.plan.Where != "" || v.plan.Pairs()) && int64(batch.Rows) > v.left {
			batch.Truncate(schema.Columns, int(v.left))
		}
		v.left -= int64(batch.Rows)
		if err := format.Encode(v.encoder, batch); err != nil {
			return decoder.Place(ctx, err)
		}
	}
	return nil
}
