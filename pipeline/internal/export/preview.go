package export

import (
	"context"
	"errors"
	"io"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/request"
	"github.com/clinkctl/clinkctl/pipeline/internal/streams"
	"github.com/clinkctl/clinkctl/pipeline/internal/task"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// Preview writes the first rows of a plan's output to out and modifies nothing. It returns the
// records that a run would reject.
func (exporter *Exporter) Preview(ctx context.Context, spec plan.Plan, key string, rows int64, f format.Writer, out io.Writer) ([]source.Rejected, error) {
	return exporter.PreviewTables(ctx, spec, key, TablePreview{Rows: rows, Format: f, Begin: func(string, int) (io.Writer, error) { return out, nil }})
}

// TablePreview says what PreviewTables writes, and where.
type TablePreview struct {
	Patterns []string // of the tables; nil means all
	Rows     int64    // of each
	Format   format.Writer
	// Begin is called before each table with the number of all, and returns where its rows go.
	Begin func(table string, tables int) (io.Writer, error)
}

// PreviewTables is Preview for each table of a job. It continues after a table that fails.
func (exporter *Exporter) PreviewTables(ctx context.Context, spec plan.Plan, key string, v TablePreview) (rejected []source.Rejected, _ error) {
	err := exporter.withTables(ctx, spec, key, v.Patterns, func(tables []*table) error {
		if err := request.Each(ctx, tables, (*table).resolveColumns); err != nil {
			return err
		}
		var errs []error
		for _, t := range tables {
			out, err := v.Begin(t.Name, len(tables))
			if err != nil {
				return err
			}
			bad, err := t.preview(ctx, v.Rows, v.Format, out)
			rejected = append(rejected, bad...)
			errs = append(errs, streams.Named(t.Name, err))
			if outcome.CodeOf(err) == outcome.Unavailable {
				break
			}
		}
		return outcome.Combine(errs)
	})
	return rejected, err
}

// preview writes the first rows of a table whose columns are resolved.
func (t *table) preview(ctx context.Context, rows int64, f format.Writer, out io.Writer) ([]source.Rejected, error) {
	spec := t.Plan
	spec.Copied = false // rows must be decoded to be shown
	src, err := t.resolver.Bind(ctx, spec, t.Source)
	if err != nil {
		return nil, err
	}
	splits, err := src.Split(ctx)
	if err != nil {
		return nil, outcome.SourceFailure(err)
	}
	v := &preview{plan: spec, left: rows}
	if v.encoder, err = newEncoder(ctx, spec, src, f, out); err != nil {
		return nil, outcome.SourceFailure(err)
	}
	if err = v.read(ctx, src, splits); err == nil {
		err = v.encoder.Close()
	}
	if err != nil {
		return v.rejected, outcome.SourceFailure(err)
	}
	return v.rejected, nil
}

func newEncoder(ctx context.Context, spec plan.Plan, src source.Source, f format.Writer, out io.Writer) (format.Encoder, error) {
	schema, err := spec.Schema()
	if err != nil {
		return nil, err
	}
	head, err := src.Head(ctx)
	if err != nil {
		return nil, err
	}
	return f.NewEncoder(out, format.Target{Schema: schema, Head: head})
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
	var decoder task.Decoder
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
