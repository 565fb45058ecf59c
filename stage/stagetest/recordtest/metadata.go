package recordtest

import (
	"io/fs"
	"reflect"
	"slices"
	"testing"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/options"
)

// RunMetadata runs the tests of a target's ID and notes. Run includes them; unlike its other tests,
// they also hold for a target that upserts by id.
func RunMetadata(t *testing.T, target Target) { metadata(newFixture(t, target)) }

func metadata(f *fixture) {
	f.expectRows(false)
	run := otherURL(f)
	f.expectRows(true)
	otherNotes(f, run)
	if f.Drop != nil {
		dropped(f, run)
	}
}

func (f *fixture) expectRows(want bool) {
	f.Helper()
	if table, ok := f.sink.(stage.Populated); ok {
		if got, err := table.HasRows(f.ctx); got != want || err != nil {
			f.Fatalf("HasRows = %t, %v; want %t", got, err, want)
		}
	}
}

// otherURL stages a row, and publishes it through the alias.
func otherURL(f *fixture) runstate.Token {
	a := f.newRun()
	h, sink := f.stage(a, 1), f.sink
	if alias := f.Alias; alias.To != "" {
		identity := f.sink.Identity()
		f.restart()
		alias.Spool = f.Place.Spool
		sink = f.openAt(alias, false)
		if alias.To == f.Place.To || sink.Identity() != identity || !reflect.DeepEqual(alias.Shape, f.Place.Shape) {
			f.Fatalf("%s is %s with %v, but %s is %s with %v", f.Place.To, identity, f.Place.Shape, alias.To, sink.Identity(), alias.Shape)
		}
	}
	if claimer, ok := sink.(stage.Claimer); ok {
		f.check(claimer.Claim(f.ctx, a.Run, a.Run, nil))
	}
	f.check(f.publish(sink, h))
	f.expect(h, stage.Published, 1)
	return a.Run
}

// otherNotes checks that no listing or cleanup mistakes the coordinator's other notes for its own.
func otherNotes(f *fixture, run runstate.Token) {
	mark := stage.MarkNote("a")
	names := []string{stage.DoneNote(run), stage.DroppedNote(run), stage.ForgottenNote(run), stage.Hidden + "/index-0a1b-1", stage.Hidden + "/next-0a1b-12.json"}
	for _, name := range append(names, mark) {
		f.check(f.sink.PutNote(f.ctx, name, []byte(name)))
		f.wantError(f.sink.PutNote(f.ctx, name, nil), fs.ErrExist)
	}
	only := func(got []string, err error, want ...string) {
		f.Helper()
		f.check(err)
		if !slices.Equal(got, want) {
			f.Errorf("listed %q, want %q", got, want)
		}
	}
	marks, err := f.sink.(stage.MarkLister).MarksWithPrefix(f.ctx, stage.Hidden+"/")
	only(marks, err, mark)
	manifests, err := f.sink.Manifests(f.ctx)
	only(manifests, err)
	if finder, ok := f.sink.(stage.Finder); ok {
		marks, err := finder.Marks(f.ctx)
		only(marks, err, mark)
	}
	if collector, ok := f.sink.(stage.Collector); ok {
		if garbage, err := collector.Garbage(f.ctx); len(garbage) > 0 || err != nil {
			f.Errorf("the garbage is %v, %v", garbage, err)
		}
	}
	f.check(f.sink.Sweep(f.ctx, run, nil))
	f.restart()
	for _, name := range names {
		if data, err := f.sink.Note(f.ctx, name); string(data) != name || err != nil {
			f.Errorf("%s has %q, %v", name, data, err)
		}
	}
}

// dropped checks that a table's records stay readable, and that only CheckSchema creates it again.
func dropped(f *fixture, run runstate.Token) {
	identity := f.sink.Identity()
	if f.sink.(stage.Droppable).Dropped() {
		f.Fatal("an existing table is reported as dropped")
	}
	f.Drop()
	for _, create := range []bool{true, false} {
		for _, createTable := range []bool{true, false} {
			at := f.Place
			at.Passive, at.Reach = !create, options.Join(at.Reach, map[string]any{"create_table": createTable})
			f.sink = f.openAt(at, create)
			if !f.sink.(stage.Droppable).Dropped() || f.sink.Identity() != identity {
				f.Fatalf("create %t, create_table %t: the table is not reported as dropped, or has another ID", create, createTable)
			}
			f.expectRows(false)
			_, err := f.sink.Note(f.ctx, stage.DoneNote(run))
			f.check(err)
			if create && !createTable {
				f.wantError(f.sink.(stage.Table).CheckSchema(f.ctx, schema), stage.ErrRefused)
			}
		}
	}
}
