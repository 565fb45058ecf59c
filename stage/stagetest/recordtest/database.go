package recordtest

import (
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Database is an empty database or catalog, in which a suite creates its tables. Its functions act as
// another user would.
type Database struct {
	Backend stage.Backend
	URL     string
	Prefix  string // that a table's name needs, such as a namespace and a dot
	// Rows returns the committed rows of a table in any order, each as its values in some columns,
	// separated by spaces. NULL is "-".
	Rows func(table string, columns ...string) []string

	// OneIntegerType means that int32 and int64 get the same column. The laws then use two decimals
	// in their place, of which one is wider.
	OneIntegerType bool

	// AddForeignKey makes child.column refer to parent.id, without deferring or cascading. It and
	// ForeignKeys are nil if the server has no foreign keys.
	AddForeignKey func(child, column, parent string)
	// ForeignKeys returns how many a table has.
	ForeignKeys func(child string) int
}

// law is a rule of a contract, and its check.
type law struct {
	name  string
	check func(*database)
}

// runLaws checks each law on a database of its own, in parallel.
func runLaws(t *testing.T, newDatabase func(*testing.T) Database, laws []law) {
	for _, l := range laws {
		t.Run(l.name, func(t *testing.T) {
			t.Parallel()
			l.check(&database{T: t, Database: newDatabase(t), ctx: t.Context(), spool: t.TempDir()})
		})
	}
}

type database struct {
	*testing.T
	Database
	ctx   context.Context
	spool string
}

func (d *database) check(err error) {
	d.Helper()
	d.wantError(err, nil)
}

func (d *database) wantError(got, want error) {
	d.Helper()
	if !errors.Is(got, want) {
		d.Fatalf("got error %v, want %v", got, want)
	}
}

// expectRows compares some columns of a table, given as for Rows but in one text.
func (d *database) expectRows(table, columns string, want ...string) {
	d.Helper()
	got := slices.Sorted(slices.Values(d.Rows(table, strings.Fields(columns)...)))
	if !slices.Equal(got, want) {
		d.Fatalf("%s has the rows (%s) %q, want %q", table, columns, got, want)
	}
}

// place returns the place of a table that is upserted by id.
func (d *database) place(table string, more map[string]any) stage.Place {
	d.Helper()
	options := map[string]any{"table": d.Prefix + table, "mode": "upsert", "primary_key": []any{"id"}, "create_table": true}
	maps.Copy(options, more)
	maps.DeleteFunc(options, func(_ string, value any) bool { return value == nil })
	at, err := d.Backend.Expand(d.URL, options, 0)
	d.check(err)
	at.Spool = d.spool
	return at
}

// columns parses a list such as "id:int64!,name:string".
func (d *database) columns(list string) []columnar.Column {
	d.Helper()
	columns, err := columnar.ParseColumns(d.withOwnIntegers(list))
	d.check(err)
	return columns
}

// open opens a table for a run with some columns, as a new process would.
func (d *database) open(at stage.Place, schema *columnar.Schema) *features.Sink {
	d.Helper()
	at.Schema = func(context.Context) (*columnar.Schema, error) { return schema, nil }
	sink, err := features.Open(d.ctx, d.Backend, at, true)
	d.check(err)
	d.Cleanup(func() { _ = sink.Close() }) // a law may have closed it
	if sink.Table != nil {
		d.check(sink.Table.CheckSchema(d.ctx, schema))
	}
	return sink
}

func (d *database) newRun() runstate.Token {
	run, err := runstate.NewToken(time.Now(), rand.Reader)
	d.check(err)
	return run
}

// stage prepares an artifact of rows, each in the form that Rows returns.
func (d *database) stage(sink *features.Sink, a runstate.Artifact, schema *columnar.Schema, rows []string) runstate.Handle {
	d.Helper()
	b := &columnar.Batch{}
	b.Reset(schema.Columns)
	for _, row := range rows {
		b.Rows++
		for i, value := range strings.Fields(row) {
			d.check(appendValue(b, i, schema.Columns[i].Type, value))
		}
	}
	w, err := sink.Stager.Open(d.ctx, a, schema)
	d.check(err)
	d.check(stage.Write(d.ctx, w, b))
	h, err := w.Prepare(d.ctx)
	d.check(err)
	return h
}

func appendValue(b *columnar.Batch, column int, t columnar.Type, value string) error {
	v := &b.Columns[column]
	switch {
	case value == "-":
		v.Null()
	case t.Kind.Spans():
		v.AddSpan(columnar.Span{Off: uint32(len(b.Data)), Len: uint32(len(value))})
		b.Data = append(b.Data, value...)
	default:
		return v.Parse(t, []byte(value))
	}
	return nil
}

// load commits rows to a table, which it creates if necessary.
func (d *database) load(at stage.Place, columns string, rows ...string) {
	d.Helper()
	schema := &columnar.Schema{Columns: d.columns(columns)}
	sink := d.open(at, schema)
	run := d.newRun()
	if sink.Prober != nil {
		d.check(sink.Prober.Probe(d.ctx, run))
	}
	if sink.Reconciler != nil {
		d.check(sink.Reconciler.Register(d.ctx, run, 1, []byte("{}"), nil))
	}
	h := d.stage(sink, runstate.Artifact{Run: run, Attempt: 1, Checkpoint: 1}, schema, rows)
	if sink.Claimer != nil {
		d.check(sink.Claimer.Claim(d.ctx, run, run, []byte("{}")))
	}
	if sink.JointMirror != nil {
		d.check(sink.JointMirror.CommitAll(d.ctx, []features.TableLoad{{Table: sink, Handles: []runstate.Handle{h}}}))
	}
	if sink.GroupPublisher != nil {
		d.check(sink.GroupPublisher.PublishAll(d.ctx, []runstate.Handle{h}))
	}
	d.check(sink.Publish(d.ctx, h))
	d.check(sink.Close())
}
