package upsert

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/table/changecolumn"
	"github.com/clinkctl/clinkctl/internal/table/multiset"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// matcher compares batches of operations with a table.
type matcher interface {
	// scan reads what the table has, and returns the number of rows. It is called first.
	scan(ctx context.Context) (int64, error)
	// skip takes the number of rows that both sides have in common, and that scan and expect leave out.
	skip(rows int64)
	// expect takes operations whose result the table should have.
	expect(ctx context.Context, ops []Op) error
	// setAside takes pending changes, whose rows are excluded from the comparison.
	setAside(ctx context.Context, ops []Op) error
	// result returns the differences, after all operations have been passed.
	result(ctx context.Context) (stage.TableDiff, error)
	close()
}

// Ignorer is a Table whose Lookup also reports a row as different if it has values outside its Columns.
type Ignorer interface {
	// Ignore names the stored values that Lookup does not compare.
	Ignore(names []string)
}

// comparison implements stage.Comparison. It is its own stage.Writer: it receives the source's
// rows as if to stage them, but passes them to a matcher in batches.
type comparison struct {
	writer          *writer // only encodes rows, and has no spool file
	table           Table
	matcher         matcher
	expected, aside buffer // the next batches for matcher.expect and matcher.setAside
	settingAside    bool   // all further rows go to aside
}

// CompareTable implements stage.TableComparer. It scans the table, and returns a comparison to
// which the caller writes the rows that the table should have.
func (s *Sink) CompareTable(ctx context.Context, schema *columnar.Schema, ignored []string) (stage.Comparison, error) {
	c, err := s.newComparison(ctx, schema, ignored)
	if err != nil {
		return nil, err
	}

	if err := c.scanAll(ctx); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// newComparison returns a comparison that has not read the table yet.
func (s *Sink) newComparison(ctx context.Context, schema *columnar.Schema, ignored []string) (*comparison, error) {
	e, err := s.encodingWithout(ctx, schema, ignored)
	if err != nil {
		return nil, err
	}
	table, err := s.store.Table(ctx, e.Columns)
	if err != nil {
		return nil, err
	}
	if ignorer, ok := table.(Ignorer); ok {
		ignorer.Ignore(ignored)
	}

	// From here on, the table has its keys in memory, and may occupy the source that other tables need.
	c := &comparison{writer: &writer{ctx: batch.Alone(ctx), sink: s, encoding: e}, table: table}
	c.matcher = c.newMatcher()
	return c, nil
}

// newMatcher returns an empty matcher that suits the table.
func (c *comparison) newMatcher() matcher {
	s := c.writer.sink
	if digester, ok := c.table.(Digester); ok && !s.keyed() {
		return &rowMatcher{table: digester, rows: multiset.New()}
	}
	return &keyMatcher{table: c.table, version: c.writer.encoding.version, results: s.newNetter(), aside: s.newNetter()}
}

// scanAll gives the matcher all of the table's rows.
func (c *comparison) scanAll(ctx context.Context) error {
	_, err := c.matcher.scan(batch.Alone(ctx))
	return err
}

// encodingWithout returns a copy of the schema's encoding without the ignored value columns, and
// without the connector's check of whole operations. Key columns are always kept.
func (s *Sink) encodingWithout(ctx context.Context, schema *columnar.Schema, ignored []string) (*encoding, error) {
	whole, err := s.encodingOf(ctx, schema, false)
	if err != nil {
		return nil, err
	}

	e := *whole
	e.fields = slices.Clone(whole.fields[:len(e.Key)])
	e.Values = nil
	e.version = 0
	e.check = nil

	for i, f := range whole.fields[len(e.Key):] {
		if slices.Contains(ignored, e.schema[f.Source].Name) {
			continue
		}
		e.fields = append(e.fields, f)
		e.Values = append(e.Values, f.Name)
		if i+1 == whole.version {
			e.version = len(e.Values)
		}
	}
	return &e, nil
}

// Open implements stage.Stager. The comparison itself is the writer of every artifact.
func (c *comparison) Open(context.Context, runstate.Artifact, *columnar.Schema) (stage.Writer, error) {
	return c, nil
}

func (c *comparison) NewPart() format.Part          { return c.writer.NewPart() }
func (c *comparison) Size() int64                   { return 0 }
func (c *comparison) Discard(context.Context) error { return nil }
func (c *comparison) SetAside()                     { c.settingAside = true }

// Append implements stage.Writer. It adds a part's rows to the batches, and compares full batches.
func (c *comparison) Append(ctx context.Context, encoded format.Part) error {
	s := c.writer.sink
	defer s.parts.Put(encoded)

	for record := range encoded.(*part).out.All() {
		row := change{sequence: changecolumn.Copied}
		if s.cfg.Changes {
			row = decodeChange(record)
		} else {
			row.Op = decodeOp(record)
		}

		// Of captured changes, only the copy of the table is expected. The other rows are pending.
		next := &c.expected
		if c.settingAside || row.sequence != changecolumn.Copied {
			next = &c.aside
		}
		next.add(row.Op)
		if s.full(next) {
			if err := c.flush(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// flush passes both batches to the matcher, and empties them.
func (c *comparison) flush(ctx context.Context) error {
	defer c.expected.reset()
	defer c.aside.reset()

	if len(c.aside.ops) > 0 {
		if err := c.matcher.setAside(ctx, c.aside.ops); err != nil {
			return err
		}
	}

	if len(c.expected.ops) == 0 {
		return nil
	}
	return c.matcher.expect(ctx, c.expected.ops)
}

// Prepare implements stage.Writer. It compares the remaining rows. Nothing is staged, so the handle
// is empty.
func (c *comparison) Prepare(ctx context.Context) (runstate.Handle, error) {
	return runstate.Handle{}, c.flush(ctx)
}

func (c *comparison) Result(ctx context.Context) (stage.TableDiff, error) {
	return c.matcher.result(ctx)
}

func (c *comparison) Close() {
	c.matcher.close()
	release(c.table)
}
