package files

import (
	"context"
	"errors"
	"io"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/sourcefiles"
	"github.com/clinkctl/clinkctl/runstate"
)

// textParser is the sourcefiles.Parser of text passthrough. It works on a copy of each block, because
// decoding changes the bytes.
type textParser struct {
	*textDecoder
	data []byte
	rows columnar.Batch
}

// NewParser implements sourcefiles.ParsableReader.
func (r *textReader) NewParser(ctx context.Context, columns []runstate.Column) (sourcefiles.Parser, error) {
	projection, err := newProjection(plan.Plan{Source: r.plan.Source, Columns: columns})
	if err != nil {
		return nil, err
	}

	decoder, err := r.format.NewDecoder(format.Reading{Schema: projection.Read, Head: r.head})
	if err != nil {
		return nil, r.located(ctx, r.f, err)
	}
	return &textParser{textDecoder: &textDecoder{textReader: r, decoder: decoder, projection: projection}}, nil
}

func (p *textParser) Parse(ctx context.Context, block source.Block, visit func(*columnar.Batch) error) error {
	chunk := block.(*textBlock)
	p.at = chunk.At
	if p.countsLines() {
		p.passed = chunk.lines
		p.raw = chunk.Data
	}

	p.data = append(p.data[:0], chunk.Data...)
	if err := p.decoder.Decode(p.data, chunk.At, &p.batch); err != nil {
		return p.changedWhileRead(ctx, p.f.Path, p.locatedIn(ctx, err, p.raw, p.at, p.passed))
	}
	if err := p.projection.Apply(&p.batch, &p.rows, plan.Position{Path: p.f.Path}); err != nil {
		return err
	}
	return p.Place(ctx, visit(&p.rows))
}

func (p *textParser) Close() error { return nil }

// groupParser is the sourcefiles.Parser of copied row groups. Their blocks are cut anywhere, so it reads
// its columns from the file instead, whenever a block completes a group.
type groupParser struct {
	table
	f      file
	schema *columnar.Schema
	opened format.TableFile
	closer io.Closer
	batch  columnar.Batch
}

// NewParser implements sourcefiles.ParsableReader.
func (c *copyReader) NewParser(ctx context.Context, columns []runstate.Column) (sourcefiles.Parser, error) {
	projection, err := newProjection(plan.Plan{Source: c.plan.Source, Columns: columns})
	if err != nil {
		return nil, err
	}

	opened, closer, err := c.openTable(ctx, c.f)
	if err != nil {
		return nil, err
	}
	return &groupParser{table: c.table, f: c.f, schema: projection.Read, opened: opened, closer: closer}, nil
}

func (p *groupParser) Parse(ctx context.Context, block source.Block, visit func(*columnar.Batch) error) (err error) {
	step := block.Step()
	if step.Rows == 0 {
		return nil
	}

	at := step.To - step.Rows
	rows, err := p.opened.NewReader(format.Reading{Schema: p.schema}, at, step.To)
	if err != nil {
		return p.inFile(p.f.Path, err)
	}
	defer func() { err = errors.Join(err, rows.Close()) }()

	for at < step.To && ctx.Err() == nil {
		n, err := rows.Next(step.To-at, &p.batch)
		if err != nil {
			return p.changedWhileRead(ctx, p.f.Path, p.inFile(p.f.Path, err))
		}

		err = visit(&p.batch)
		if bad, ok := errors.AsType[*format.DataError](err); ok {
			bad.File = p.f.Path
			bad.Row += at
		}
		if err != nil {
			return err
		}
		at += n
	}
	return ctx.Err()
}

func (p *groupParser) Close() error { return p.closer.Close() }
