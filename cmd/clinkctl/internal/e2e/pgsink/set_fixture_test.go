//go:build integration

package pgsink

import (
	"crypto/rand"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// idAndRef are the columns of every table of a set.
var idAndRef = &columnar.Schema{Columns: []columnar.Column{{Name: "id", Type: columnar.Type{Kind: columnar.Int64}}, {Name: "ref", Type: columnar.Type{Kind: columnar.Int64}}}}

// newSetDatabase returns a database whose user may read and write the tables, but owns none.
func newSetDatabase(t *testing.T, setup string) *database {
	d := newDatabase(t, "POSTGRES", setup)
	d.asRole(`GRANT CREATE ON SCHEMA %[1]s TO %[1]s; GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA %[1]s TO %[1]s;
		ALTER ROLE %[1]s SET default_transaction_isolation = serializable`)
	return d
}

// tableSet is one process's root and members.
type tableSet struct {
	d       *database
	root    *features.Sink
	members []*features.Sink
}

// openSet opens tables, which are given as "NAME MODE [OPTION=VALUE]".
func (d *database) openSet(tables ...string) *tableSet {
	d.T.Helper()
	s, err := d.tryOpenSet(d.schema+".{table}", tables...)
	d.check(err)
	return s
}

func (d *database) tryOpenSet(template string, tables ...string) (*tableSet, error) {
	b, s := backend(), &tableSet{d: d, members: make([]*features.Sink, len(tables))}
	d.T.Cleanup(s.close)
	places := make([]stage.Place, len(tables))
	for i, table := range tables {
		words := strings.Fields(table)
		options := map[string]any{"table": "x", "mode": words[1], "create_table": true}
		for _, option := range words[2:] {
			name, value, _ := strings.Cut(option, "=")
			options[name] = value
		}
		at, err := b.Expand(d.url(), options, 0)
		d.check(err)
		at.Spool = d.Path("spool")
		if i == 0 {
			root, err := b.TableSets.Root(at, template)
			d.check(err)
			if s.root, err = features.Open(d.T.Context(), b, root, true); err != nil {
				return nil, err
			}
		}
		places[i], err = b.TableSets.Member(at, template, stage.SourceTable{Schema: d.schema + "_Src", Name: words[0], PrimaryKey: []string{"id"}, NotNull: []string{"ref", "omitted"}})
		d.check(err)
	}
	var opening errgroup.Group
	opening.SetLimit(8)
	for i, at := range places {
		opening.Go(func() (err error) {
			if _, err = b.Tables.Describe(d.T.Context(), at); err != nil {
				return err
			}
			if s.members[i], err = features.Open(d.T.Context(), b, at, true); err != nil {
				return err
			}
			return s.members[i].Table.CheckSchema(d.T.Context(), idAndRef)
		})
	}
	return s, opening.Wait()
}

func (s *tableSet) close() {
	for _, sink := range append(s.members, s.root) {
		if sink != nil {
			s.d.check(sink.Close())
		}
	}
}

func (d *database) fails(err, want error, texts ...string) {
	d.T.Helper()
	if !errors.Is(err, want) || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(err.Error(), text) }) {
		d.T.Fatalf("got %v\nwant %v with %q", err, want, texts)
	}
}

// setRun holds a run's handles, by member.
type setRun [][]runstate.Handle

// rows maps id to ref, where 0 is NULL.
type rows map[int64]int64

var runsStarted atomic.Int64 // orders the runs, whose IDs have a resolution of a second

// stage starts a run that is newer than all earlier ones. A member whose rows are nil gets no artifact.
func (s *tableSet) stage(tables ...rows) (run setRun) {
	d, ctx := s.d, s.d.T.Context()
	d.T.Helper()
	token, err := runstate.NewToken(time.Now().Add(time.Duration(runsStarted.Add(1))*time.Second), rand.Reader)
	d.check(err)
	for i, table := range tables {
		run = append(run, nil)
		if table == nil {
			continue
		}
		b := &columnar.Batch{Rows: len(table), Columns: make([]columnar.Vector, 2)}
		for _, id := range slices.Sorted(maps.Keys(table)) {
			for c, value := range []int64{id, table[id]} {
				b.Columns[c].I64, b.Columns[c].Valid = append(b.Columns[c].I64, value), append(b.Columns[c].Valid, byte(min(1, value*value)))
			}
		}
		w, err := s.members[i].Stager.Open(ctx, runstate.Artifact{Run: token, Sink: i, Attempt: 1, Checkpoint: 1}, idAndRef)
		d.check(err)
		d.check(stage.Write(ctx, w, b))
		h, err := w.Prepare(ctx)
		d.check(err)
		run[i] = []runstate.Handle{h}
	}
	return run
}

func (s *tableSet) loads(run setRun) (loads []features.TableLoad) {
	for i, handles := range run {
		loads = append(loads, features.TableLoad{Table: s.members[i], Handles: handles})
	}
	return loads
}

func (s *tableSet) order() ([]int, error) {
	return s.root.JointLoader.Order(s.d.T.Context(), features.Sinks(s.members))
}

func (s *tableSet) load(run setRun) error {
	return s.root.JointLoader.LoadAll(s.d.T.Context(), s.loads(run))
}

func (s *tableSet) commit(run setRun) error {
	return s.root.JointLoader.CommitAll(s.d.T.Context(), s.loads(run))
}

// export takes the steps of a run, and returns its warnings about sequences.
func (s *tableSet) export(tables ...rows) (warnings []string) {
	d, ctx := s.d, s.d.T.Context()
	d.T.Helper()
	order, err := s.order()
	d.check(err)
	run := s.stage(tables...)
	d.check(s.load(run))
	for _, i := range order {
		if m := s.members[i]; m.Claimer != nil {
			a, _ := runstate.ParseName(run[i][0].Name)
			d.check(m.Claimer.Claim(ctx, a.Run, a.Run, nil))
			d.check(m.GroupPublisher.PublishAll(ctx, run[i]))
		}
	}
	d.check(s.commit(run))
	for i, handles := range run {
		d.check(s.members[i].Publish(ctx, handles[0]))
		s.assertState(run, i, stage.Published)
		found, err := s.members[i].Reviewer.Review(ctx, handles, []string{"id", "ref"})
		d.check(err)
		warnings = append(warnings, message.List(found).Strings()...)
	}
	return warnings
}

func (s *tableSet) assertState(run setRun, member int, want stage.State) {
	s.d.T.Helper()
	if e, err := s.members[member].Inspect(s.d.T.Context(), run[member][0]); err != nil || e.State != want {
		s.d.T.Fatalf("member %d: %+v, %v; want %s", member, e, err, want)
	}
}

// assertTables compares the IDs in tables with a text such as "1,2|7".
func (d *database) assertTables(want string, tables ...string) {
	d.T.Helper()
	var columns []string
	for _, table := range tables {
		columns = append(columns, "(SELECT string_agg(id::text, ',' ORDER BY id) FROM "+table+")")
	}
	d.assert("SELECT "+strings.Join(columns, ", "), want)
}

// disconnect ends the user's sessions.
func (d *database) disconnect() {
	d.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = '" + d.user + "'")
}
