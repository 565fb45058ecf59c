package logtest

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/table/changecolumn"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Script writes to a database, as the methods of Database do.
type Script interface {
	Create(table string, columns ...string)
	Insert(table string, rows ...Row)
	Update(table string, where, set Row)
	Delete(table string, where Row)
	Truncate(table string)
	Transaction(write func())
}

// Target is an empty database whose log has the whole rows of updates and deletes.
type Target struct {
	Connector source.Connector
	URL       string
	Script
	// ReplaceColumn drops a string column, and adds an empty one with its name.
	ReplaceColumn func(table, column string)
	// Purge makes the server discard the log that a job still needs. No other law is checked meanwhile.
	Purge func()
}

// Run checks the laws of changes.Log and, if the log implements it, of changes.Subscription. newTarget must
// return a different database each time.
func Run(t *testing.T, newTarget func(*testing.T) Target) {
	laws := logLaws
	if _, ok := newFixture(t, newTarget(t)).log.(changes.Subscription); ok {
		laws = slices.Concat(logLaws, subscriptionLaws)
	}
	t.Run("APurgedLogDivergesUntilARestart", func(t *testing.T) { purgedLog(newFixture(t, newTarget(t))) })
	for _, l := range laws {
		t.Run(l.name, func(t *testing.T) {
			t.Parallel()
			l.check(newFixture(t, newTarget(t)))
		})
	}
}

// law is a rule of a contract, and its check.
type law struct {
	name  string
	check func(*fixture)
}

// fixture is a job that captures the tables a and b, which have the columns id and v, and one row each.
type fixture struct {
	*testing.T
	Target
	ctx  context.Context
	plan plan.Plan
	log  changes.Log
	refs map[string]string // by table, once it has been listed
}

func newFixture(t *testing.T, target Target) *fixture {
	path, err := target.Connector.Resolve(target.URL, "/")
	f := &fixture{T: t, Target: target, ctx: t.Context(), refs: map[string]string{}}
	f.check(err)
	f.plan = plan.Plan{
		Name:        "laws",
		Infer:       true,
		Subtasks:    1,
		Source:      plan.Source{URL: target.URL, Path: path, Tables: []string{"*"}}.WithConnector(target.Connector.Name, target.Connector.Capabilities),
		Sinks:       []plan.Sink{{To: "/changes"}},
		Incremental: &plan.Incremental{Changes: &plan.Changes{Create: true}},
	}
	for _, table := range []string{"a", "b"} {
		f.Create(table, "id int32 key", "v string")
		f.Insert(table, Row{"id": "1", "v": table})
	}
	f.log = f.newLog()
	return f
}

func (f *fixture) check(err error) {
	f.Helper()
	f.wantError(err, nil)
}

func (f *fixture) wantError(got, want error) {
	f.Helper()
	if !errors.Is(got, want) {
		f.Fatalf("got error %v, want %v", got, want)
	}
}

// newLog returns the log of another process.
func (f *fixture) newLog() changes.Log {
	f.Helper()
	opened, err := f.Connector.Open(f.ctx, f.plan)
	f.check(err)
	log := opened.(changes.Source).Log()
	f.check(opened.Close()) // which the log outlasts
	f.Cleanup(func() { f.check(log.Close()) })
	return log
}

// restart continues in another process.
func (f *fixture) restart() {
	f.Helper()
	f.check(f.log.Close())
	f.log = f.newLog()
}

// request asks for everything after a position, which may be nil.
func (f *fixture) request(from json.RawMessage) changes.Request {
	return changes.Request{StepBytes: 1 << 30, Job: f.plan.Name, Owner: f.URL, From: from, TempDir: f.TempDir(), Logger: slog.New(slog.DiscardHandler)}
}

// change is a row of a window.
type change struct {
	text               string // such as "insert 1 a"
	position, sequence int64
}

// result is a window and the rows of its tables.
type result struct {
	changes.Window
	rows map[string][]change
}

// try reads a window. Like a job, it repeats an attempt that a migration has disturbed.
func (f *fixture) try(log changes.Log, r changes.Request) (w result, err error) {
	for range 5 {
		w, err = f.attempt(log, r)
		if !errors.Is(err, changes.ErrRetry) {
			break
		}
	}
	return w, err
}

func (f *fixture) attempt(log changes.Log, r changes.Request) (w result, _ error) {
	batch, err := log.Next(f.plan, r)
	if err != nil {
		return w, err
	}
	defer source.Close(batch)
	listing, err := batch.List(f.ctx)
	if err != nil {
		return w, err
	}
	var requests []tableset.Request
	for _, t := range listing.Tables {
		p := f.plan
		p.Source.Tables = nil
		p.Source.Table = t.Ref
		f.refs[t.Table] = t.Ref
		requests = append(requests, tableset.Request{Table: t, Plan: p})
	}
	tables, err := batch.Begin(f.ctx, requests, r.Logger)
	if err != nil {
		return w, err
	}
	w = result{Window: batch.Window(), rows: map[string][]change{}}
	for i, table := range tables {
		w.rows[requests[i].Table.Table] = f.readTable(table, requests[i].Plan)
	}
	return w, nil
}

func (f *fixture) read(r changes.Request) result {
	f.Helper()
	w, err := f.try(f.log, r)
	f.check(err)
	return w
}

// start reads the first window, and returns its position.
func (f *fixture) start() json.RawMessage {
	f.Helper()
	w := f.read(f.request(nil))
	f.restart()
	return w.Position
}

func (f *fixture) readTable(table source.Snapshot, p plan.Plan) (rows []change) {
	f.Helper()
	columns, err := table.Infer(f.ctx)
	f.check(err)
	for _, c := range columns {
		p.Columns = append(p.Columns, runstate.Column{Name: c.Name, Type: c.Type.String()})
	}
	f.check(table.Bind(f.ctx, p))
	splits, err := table.Split(f.ctx)
	f.check(err)
	for i := range splits {
		reader, err := table.Open(f.ctx, runstate.Range{Split: i, To: runstate.Unknown})
		f.check(err)
		rows = append(rows, f.readSplit(reader, columns)...)
	}
	return rows
}

func (f *fixture) readSplit(reader source.Reader, columns []columnar.Column) (rows []change) {
	f.Helper()
	defer func() { f.check(reader.Close()) }()
	decoder, err := reader.NewDecoder()
	f.check(err)
	for {
		block, err := reader.Next(f.ctx, format.Limit{}, nil)
		if err == io.EOF {
			return rows
		}
		f.check(err)
		var b columnar.Batch
		_, err = decoder.Decode(f.ctx, block, &b)
		f.check(err)
		for _, row := range f.rowsOf(&b, columns) {
			text := strings.Join(strings.Fields(row[stage.RowKind]+" "+row["id"]+" "+row["v"]), " ")
			rows = append(rows, change{text, integer(row[changecolumn.Position]), integer(row[changecolumn.Sequence])})
		}
	}
}

func (f *fixture) rowsOf(b *columnar.Batch, columns []columnar.Column) (rows []Row) {
	for range b.Rows {
		rows = append(rows, Row{})
	}
	for i, c := range columns {
		v := &b.Columns[i]
		cursor := columnar.NewCursor(v, c.Type)
		for _, row := range rows {
			at, present := cursor.Next()
			if present && c.Type.Kind.Spans() {
				row[c.Name] = string(b.Bytes(v.Str[at]))
			} else if present {
				text, err := v.Append(nil, c.Type, at)
				f.check(err)
				row[c.Name] = string(text)
			}
		}
	}
	return rows
}

// expect compares a table's rows in a window. It sorts those of a copy, which start with "copy".
func (f *fixture) expect(w result, table string, want ...string) {
	f.Helper()
	var got, copied []string
	for _, c := range w.rows[table] {
		if c.sequence == changecolumn.Copied {
			copied = append(copied, strings.Replace(c.text, "insert", "copy", 1))
		} else if copied != nil {
			f.Fatalf("%s has the change %q after its copy", table, c.text)
		} else {
			got = append(got, c.text)
		}
	}
	slices.Sort(copied)
	got = append(got, copied...)
	if !slices.Equal(got, want) {
		f.Fatalf("%s has the rows %q, want %q", table, got, want)
	}
}

// expectChanged compares the tables that a window reports as changed.
func (f *fixture) expectChanged(w result, want ...string) {
	f.Helper()
	for table, ref := range f.refs {
		if w.Changed[ref] != slices.Contains(want, table) {
			f.Fatalf("Changed is %v, want %q", w.Changed, want)
		}
	}
}

// diverged returns why a request cannot be served.
func (f *fixture) diverged(r changes.Request) *changes.Diverged {
	f.Helper()
	_, err := f.try(f.log, r)
	d, ok := errors.AsType[*changes.Diverged](err)
	if !ok {
		f.Fatalf("got error %v, want a divergence", err)
	}
	return d
}
