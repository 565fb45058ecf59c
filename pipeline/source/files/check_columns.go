package files

import (
	"context"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
)

// checkDecoder parses the columns that a passthrough plan's checks read. It works on a copy of each
// block, because parsing changes the bytes.
type checkDecoder struct {
	*textDecoder
	data []byte
}

// NewCheckDecoder implements sourcefiles.CheckReader.
func (r *textReader) NewCheckDecoder(ctx context.Context) (source.Decoder, error) {
	projection, err := newProjection(plan.Plan{Source: r.plan.Source, Columns: r.plan.Checks.Columns})
	if err != nil {
		return nil, err
	}

	decoder, err := r.format.NewDecoder(format.Reading{Schema: projection.Read, Head: r.head})
	if err != nil {
		return nil, r.located(ctx, r.f, err)
	}
	return &checkDecoder{textDecoder: &textDecoder{textReader: r, decoder: decoder, projection: projection}}, nil
}

// Decode implements source.Decoder. It rejects no record.
func (d *checkDecoder) Decode(ctx context.Context, block source.Block, b *columnar.Batch) ([]source.Rejected, error) {
	chunk := block.(*textBlock)
	d.at = chunk.At
	if d.countsLines() {
		d.passed = chunk.lines
		d.raw = chunk.Data
	}

	d.data = append(d.data[:0], chunk.Data...)
	if err := d.decoder.Decode(d.data, chunk.At, &d.batch); err != nil {
		return nil, d.changedWhileRead(ctx, d.f.Path, d.locatedIn(ctx, err, d.raw, d.at, d.passed))
	}
	return nil, d.projection.Apply(&d.batch, b, plan.Position{Path: d.f.Path})
}
