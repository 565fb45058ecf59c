package duckdb

import (
	"context"
	"errors"
	"io"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/execute/task"
	"github.com/clinkctl/clinkctl/pipeline/expr/transform"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// table is one of the query's inputs, or its result file. It reads all splits (the independently
// readable pieces) of its source in order.
type table struct {
	ctx         context.Context // the context in which the source and its readers are opened
	plan        plan.Plan
	source      source.Source
	fingerprint source.Fingerprint
	schema      *columnar.Schema
	splits      []runstate.Split
	reader      source.Reader    // nil between splits
	read        []runstate.Range // how much has been read of each opened split
	secret      bool             // its values may derive from getenv, so errors must hide them

	// The remaining fields describe inferred columns.
	warnings []message.Message
	guesses  []guess
	padded   []int // the indexes of CHAR columns that are padded with spaces

	sampledScales []string // the decimal columns whose scale comes from a sample of text

	fallbacks   []columnar.Column    // the text columns that may hold numbers or times
	comparisons []*transform.Program // the query's comparisons with those columns
}

// findTable finds the source of a plan. The caller must open the returned table, and close it.
func findTable(ctx context.Context, sources source.Opener, p plan.Plan) (_ *table, err error) {
	t := &table{ctx: ctx, plan: p}
	t.source, t.fingerprint, err = sources.Find(ctx, p)
	return t, err
}

// open resolves the table's columns and splits its source, so that next can read it. It calls check,
// which may be nil, once the columns are known and before the source is split.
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
		_, err = t.source.Head(t.ctx) // fails if the source lacks a column of the plan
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

	// Inference must see what was detected.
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

// block is a source's block of undecoded records, with the reader that produced it. A block without
// a reader carries only rejected records.
type block struct {
	inner    source.Block
	reader   source.Reader
	step     source.Step
	rejected []source.Rejected
}

func (b *block) Step() source.Step { return b.step }

// next returns the table's next *block, or io.EOF after the last split. reuse is nil or an earlier
// block whose memory may be recycled.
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

		// The split has ended. If it is shorter than expected, the source has changed.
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

// openNext opens the reader of the next split, or returns io.EOF if there is none.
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

// decoder decodes the blocks of an input table, across its splits.
type decoder struct {
	source.Decoder
	reader source.Reader // the reader that Decoder belongs to
}

// Decode implements source.Decoder. It switches to a new decoder when a block comes from another
// split's reader.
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
	blocks   int64 // how many blocks have been returned; serves as the position
}

// Next implements source.Reader. If the inputs have rejected records, the first block has only
// those.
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

// Decode implements source.Decoder. For the block of the inputs' rejected records, it returns those
// and an empty batch.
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
		_ = d.table.inResult(r.Err) // modifies r.Err in place
	}
	return rejected, d.table.inResult(err)
}

// Place implements source.Decoder. It adds a row's location in the result to a data error.
func (d *resultDecoder) Place(ctx context.Context, err error) error {
	return d.table.inResult(d.decoder.Place(ctx, err))
}

const resultName = "query result"

// inResult modifies a data error in place, so that it names the query's result instead of the
// temporary file, and shows no secret value. It returns err.
func (t *table) inResult(err error) error {
	if e, ok := errors.AsType[*format.DataError](err); ok {
		e.File = resultName
		if t.secret {
			transform.HideValue(e)
		}
	}
	return err
}
