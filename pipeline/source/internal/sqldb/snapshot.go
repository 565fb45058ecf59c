package sqldb

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// snapshot is one consistent read of a relation (a table or a query). It implements source.Snapshot.
// The transaction begins on first use, and a cursor job may end it and begin another while it
// chooses its upper bound.
type snapshot struct {
	ctx      context.Context // bounds every reader
	db       Database
	dialect  Dialect
	plan     plan.Plan
	relation Relation
	fields   []Field // all of the relation's columns; nil outside a transaction
	selected []Field // one per column of the projection's read schema
	parts    []Part  // one per split; set by SplitInto or Import
	order    string  // the ORDER BY list, or "" if the rows need no sorting
	granted  bool    // the role is known to have the privilege on every column

	importedName string // the name of the only part, if it was imported from another process

	cursor *cursor // nil until openCursor has set it
	window string  // the SQL condition on the cursor that selects this run's rows; "" selects all
	settlement
}

// Open returns a snapshot of the plan's table or query. It does not connect.
func Open(ctx context.Context, p plan.Plan, d Dialect, db Database) (_ source.Snapshot, err error) {
	s := &snapshot{ctx: ctx, db: db, dialect: d, plan: p}
	if p.Source.Query != "" {
		s.relation, err = d.query(p.Source.Query, p.Vars)
	} else {
		s.relation, err = d.table(p.Source.Table)
	}
	if err != nil {
		return nil, err
	}
	return s, nil
}

// name returns what messages call the source: the table's name, or "query".
func (s *snapshot) name() string { return cmp.Or(s.plan.Source.Table, "query") }

// Reached implements source.Locator. It names the database that is read, if the URL can leave that
// choice to the environment.
func (s *snapshot) Reached() string {
	if db, ok := s.db.(source.Locator); ok {
		return db.Reached()
	}
	return ""
}

// failed prepares a database error for the user. It adds the source's name and any advice, and marks
// an error that a retry cannot fix. It returns nil if err is nil.
func (s *snapshot) failed(err error) error {
	if err == nil {
		return nil
	}

	if db, ok := s.db.(Adviser); ok {
		err = db.Advise(err)
	}
	return fmt.Errorf("read %s from %s: %w", s.name(), s.plan.Source.Path, dbconn.Refuse(err))
}

// begin takes the snapshot if there is none.
func (s *snapshot) begin(ctx context.Context) error {
	if s.fields != nil {
		return nil
	}

	defer stall.Wait(ctx, "connect, lock and take a snapshot of", s.name()+" in source "+s.plan.Source.Path)()
	ctx, cancel := context.WithCancel(ctx)
	defer context.AfterFunc(s.ctx, cancel)() // a stopping run does not wait for a lock

	fields, err := s.db.Begin(ctx, s.relation)
	if err != nil {
		return err
	}
	return s.setFields(fields)
}

// setFields stores the relation's columns, which marks the snapshot as taken. It rejects a result
// without columns or with duplicate names.
func (s *snapshot) setFields(fields []Field) error {
	if len(fields) == 0 {
		return Refusef("the result has no columns")
	}

	seen := map[string]bool{}
	for _, f := range fields {
		if seen[f.Name] {
			return Refusef("two columns are named %q; rename one with AS", f.Name)
		}
		seen[f.Name] = true
	}

	s.fields = fields
	return nil
}

// field returns the column with exactly the given name, or an error that lists all columns.
func (s *snapshot) field(name string) (Field, error) {
	var names []string
	for _, f := range s.fields {
		if f.Name == name {
			return f, nil
		}
		names = append(names, f.Name)
	}
	return Field{}, cause.Columns.Mark(Refusef("there is no column %q; the columns are %s", name, strings.Join(names, ", ")))
}

// typed returns fields with their final types. If the database's types depend on the values, it
// samples the first rows.
func (s *snapshot) typed(ctx context.Context, fields []Field) ([]Field, error) {
	if sampler, ok := s.db.(Sampler); ok {
		return sampler.Sample(ctx, s.relation, fields, cmp.Or(s.plan.Source.SampleRows, plan.DefaultSampleRows))
	}
	return fields, nil
}

// Infer implements source.Source. It takes the snapshot and returns the relation's columns.
func (s *snapshot) Infer(ctx context.Context) (columns []columnar.Column, err error) {
	if err := s.begin(ctx); err != nil {
		return nil, s.failed(err)
	}

	fields, err := s.typed(ctx, s.fields)
	for _, f := range fields {
		columns = append(columns, columnar.Column{Name: f.Name, Type: f.Type, Unseen: f.Unseen})
	}
	return columns, s.failed(err)
}

// Bind implements source.Snapshot. It selects the fields that the final plan needs, and checks that
// each exists and can be cast to the type that the plan wants.
func (s *snapshot) Bind(ctx context.Context, p plan.Plan) error {
	p = withoutUnused(p)
	projection, err := p.Projection()
	if err != nil {
		return stage.Refuse(err)
	}
	if err := s.begin(ctx); err != nil {
		return s.failed(err)
	}

	s.plan, s.selected = p, nil
	for _, want := range projection.Read.Columns {
		f, err := s.field(want.Name)
		if err != nil {
			return s.failed(err)
		}

		// Let the connector choose how to read the column for the wanted type.
		if f.As != nil && !s.formatsLocally(f) {
			f = f.As(want)
		}
		s.selected = append(s.selected, f)
	}

	_, err = s.newDecoder("") // checks the casts
	return s.failed(err)
}

// Split implements source.Source. It divides the rows into at most one part per subtask.
func (s *snapshot) Split(ctx context.Context) ([]runstate.Split, error) {
	n, err := s.subtasks(ctx)
	if err != nil {
		return nil, s.failed(err)
	}
	return s.SplitInto(ctx, n)
}

// SplitInto implements remote.Exporter. It divides the rows into at most n parts that can be read in
// parallel, and returns a split for each.
func (s *snapshot) SplitInto(ctx context.Context, n int) (splits []runstate.Split, err error) {
	if err := s.begin(ctx); err != nil {
		return nil, s.failed(err)
	}
	if err := s.checkReadable(ctx); err != nil {
		return nil, s.failed(err)
	}
	if err := s.orderRows(ctx); err != nil {
		return nil, s.failed(err)
	}

	// Row numbers and sorting need a single part, since each part is counted and sorted by itself.
	if s.plan.Uses(plan.VarRow) || s.order != "" {
		n = 1
	}
	if s.parts, err = s.db.Partition(ctx, s.relation.Where(s.window), n); err != nil {
		return nil, s.failed(err)
	}

	for i, part := range s.parts {
		s.parts[i].Rows = min(part.Rows, 1<<36) // join estimates can overflow
		splits = append(splits, runstate.Split{Part: s.partName(i), To: runstate.Unknown, Unit: "rows"})
	}
	return splits, nil
}

// partName returns the name of part i for manifests and errors, such as "orders (part 2 of 4)".
func (s *snapshot) partName(i int) string {
	if len(s.parts) == 1 {
		return cmp.Or(s.importedName, s.name())
	}
	return fmt.Sprintf("%s (part %d of %d)", s.name(), i+1, len(s.parts))
}

// TypicalCellBytes is the assumed size of a value if the server has no estimate.
const TypicalCellBytes = 16

// Size implements source.Source. It estimates the bytes of a range of rows from the server's
// estimates for the part. It returns 0 if the part's number of rows is unknown.
func (s *snapshot) Size(r runstate.Range) int64 {
	part := s.parts[r.Split]
	if r.To == runstate.Unknown {
		r.To = runstate.Endless
	}

	rowBytes := cmp.Or(part.RowBytes, TypicalCellBytes*int64(max(1, len(s.selected))))
	return max(0, min(r.To, part.Rows)-r.From) * rowBytes
}

// Head implements source.Source. Unlike a file, a database has no header.
func (s *snapshot) Head(context.Context) ([]byte, error) { return nil, nil }

// Copies implements source.Source. A database's rows can never be copied without decoding.
func (s *snapshot) Copies(context.Context) (bool, error) { return false, nil }

// Close ends the database session.
func (s *snapshot) Close() error { return s.db.Close() }
