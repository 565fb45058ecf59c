package duckdb

import (
	"context"
	"errors"
	"io"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline/internal/execute/task"
	"github.com/clinkctl/clinkctl/pipeline/internal/expr/transform"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// table reads all splits of a source in order.
type table struct {
	ctx         context.Context // for readers
	plan        plan.Plan
	source      source.Source
	fingerprint source.Fingerprint
	schema      *columnar.Schema
	splits      []runstate.Split
	reader      source.Reader    // nil between splits
	read        []runstate.Range // one per opened split
	secret      bool             // its values may derive from getenv

	// These describe inferred columns.
	warnings []string
	guesses  []guess
	padded   []int

	sampledScales []string // the decimals among them, if the source is text

	fallbacks   []columnar.Column    // that are text, but may hold numbers or times
	comparisons []*transform.Program // of the query with those
}

// findTable returns a table that the caller must open, and close.
func findTable(ctx context.Context, sources source.Opener, p plan.Plan) (_ *table, err error) {
	t := &table{ctx: ctx, plan: p}
	t.source, t.fingerprint, err = sources.Find(ctx, p)
	return t, err
}

// open calls check, which may be nil, before it splits the source.
func (t *table) open(check func(*table) error) error {
	err := t.detect()
	if err == nil && t.plan.Infer {
		err = t.infer()
	}
	if err == nil {
		err = t.bind()
	}
	if err == nil {
		t.schema, err = t.plan.Schema()
	}
	if err == nil && check != nil {
		err = check(t)
	}
	if err == nil {
		t.splits, err = t.source.Split(t.ctx)
	}
	if err == nil {
		_, err = t.source.Head(t.ctx)
	}
	return err
}

// detect adds to the plan what the source detects, such as partition directories.
func (t *table) detect() error {
	detector, ok := t.source.(source.Detector)
	if !ok {
		return nil
	}
	found, _, err := detector.Detect(t.ctx)
	found.Off = t.plan.Source.Detected.Off
	t.plan.Source.Detected = found
	if err == nil && t.plan.Infer {
		err = t.bind()
	}
	return err
}

// bind applies the plan to the source.
func (t *table) bind() (err error) {
	p := t.plan
	switch s := t.source.(type) {
	case source.Snapshot:
		return s.Bind(t.ctx, p)
	case source.Rebinder:
		t.source, err = s.Rebind(t.ctx, p)
	}
	return err
}

// block is a block of a table or, without a reader, only rejected records.
type block struct {
	inner    source.Block
	reader   source.Reader
	step     source.Step
	rejected []source.Rejected
}

func (b *block) Step() source.Step { return b.step }

// next returns a *block, or io.EOF after the last split.
func (t *table) next(ctx context.Context, limit format.Limit, reuse source.Block) (source.Block, error) {
	if b, ok := reuse.(*block); ok {
		reuse = b.inner
	}
	for ctx.Err() == nil {
		if t.reader == nil {
			if err := t.openNext(); err != nil {
				return nil, err
			}
		}
		r := &t.read[len(t.read)-1]
		inner, err := t.reader.Next(ctx, limit, reuse)
		if err == nil {
			r.To = inner.Step().To
			return &block{inner: inner, reader: t.reader, step: inner.Step()}, nil
		}
		if err != io.EOF {
			return nil, err
		}
		if r.To < t.splits[r.Split].To {
			return nil, source.ErrChanged
		}
		r.Digest = t.reader.Digest()
		err = t.reader.Close()
		t.reader = nil
		if err != nil {
			return nil, err
		}
	}
	return nil, context.Cause(ctx)
}

func (t *table) openNext() error {
	if len(t.read) == len(t.splits) {
		return io.EOF
	}
	split := t.splits[len(t.read)]
	r := runstate.Range{Split: len(t.read), From: split.From, To: split.To, End: true}
	if r.To == runstate.Unknown {
		r.To = runstate.Endless
	}
	reader, err := t.source.Open(t.ctx, r)
	if err != nil {
		return err
	}
	r.To = r.From // nothing has been read yet
	t.reader = reader
	t.read = append(t.read, r)
	return nil
}

func (t *table) Close() error {
	defer source.Close(t.source)
	if t.reader == nil {
		return nil
	}
	return t.reader.Close()
}

// decoder decodes the blocks of a table.
type decoder struct {
	source.Decoder
	reader source.Reader
}

func (d *decoder) Decode(ctx context.Context, next source.Block, out *columnar.Batch) (_ []source.Rejected, err error) {
	b := next.(*block)
	if d.reader != b.reader {
		if d.Decoder, err = b.reader.NewDecoder(); err != nil {
			return nil, err
		}
		d.reader = b.reader
	}
	return d.Decoder.Decode(ctx, b.inner, out)
}

// reader yields the records that the inputs rejected, and then the query's result.
type reader struct {
	*table
	dir      *workDir
	rejected []source.Rejected
	blocks   int64
}

func (r *reader) Next(ctx context.Context, limit format.Limit, reuse source.Block) (source.Block, error) {
	b := &block{rejected: r.rejected}
	r.rejected = nil
	if b.rejected == nil {
		next, err := r.next(ctx, limit, reuse)
		if err != nil {
			return nil, r.inResult(err)
		}
		b = next.(*block)
	}
	r.blocks++
	b.step.To = r.blocks
	return b, nil
}

func (r *reader) NewDecoder() (source.Decoder, error) { return &resultDecoder{table: r.table}, nil }

func (r *reader) Digest() string { return "" }

func (r *reader) Close() error { return errors.Join(r.table.Close(), r.dir.Close()) }

// resultDecoder decodes and converts the rows of the result.
type resultDecoder struct {
	table   *table
	decoder task.Decoder
}

func (d *resultDecoder) Decode(ctx context.Context, next source.Block, out *columnar.Batch) ([]source.Rejected, error) {
	b := next.(*block)
	if b.reader == nil {
		*out = columnar.Batch{}
		out.Reset(d.table.schema.Columns)
		return b.rejected, nil
	}
	if err := d.decoder.Use(&d.table.plan, b.reader); err != nil {
		return nil, err
	}
	rejected, err := d.decoder.Decode(ctx, b.inner, out)
	for _, r := range rejected {
		_ = d.table.inResult(r.Err) // it changes its argument
	}
	return rejected, d.table.inResult(err)
}

func (d *resultDecoder) Place(ctx context.Context, err error) error {
	return d.table.inResult(d.decoder.Place(ctx, err))
}

const resultName = "query result"

// inResult removes the temporary file's name, and a secret value, from a data error.
func (t *table) inResult(err error) error {
	if e, ok := errors.AsType[*format.DataError](err); ok {
		e.File = resultName
		if t.secret {
			transform.HideValue(e)
		}
	}
	return err
}
