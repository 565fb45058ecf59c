package recordtest

import (
	"fmt"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// This file has the laws of features.JointMirror.LoadInParallel.

var fourCopies = []string{"parents copy 1 10", "parents copy 2 20", "parents copy 3 30", "parents copy 4 40"}

// expectLoaders checks how many further transactions have committed at a table. That tells a parallel load
// from one that has failed, and was repeated on one connection.
func (d *database) expectLoaders(table *features.Sink, want int) {
	d.Helper()
	got, err := table.Note(d.ctx, upsert.LoadersRecord)
	if string(got) != fmt.Sprint(want) {
		d.Fatalf("%q loaders have committed, want %d: %v", got, want, err)
	}
}

func parallelSliceWaits(d *database) {
	m := d.openMirrors()
	m.LoadInParallel(3)

	aborted := m.stageWindow(fourCopies...)
	m.check(m.LoadAll(m.ctx, m.loads(aborted)))
	m.check(m.tables[0].Sweep(m.ctx, aborted.run, nil))

	w := m.stageWindow(fourCopies...)
	m.check(m.LoadAll(m.ctx, m.loads(w)))
	m.expect("", "")

	m.check(m.CommitAll(m.ctx, m.loads(w)))
	m.expect("1 10, 2 20, 3 30, 4 40", "")
	m.expectState(w, stage.Published)
	m.expectLoaders(m.tables[0], 2)
}

// The deletes of absent keys must not lock the gaps into which the slice goes.
func parallelSliceFollowsChanges(d *database) {
	m := d.openMirrors()
	m.apply("parents insert 0 1", "parents insert 3 1")
	m.LoadInParallel(3)

	m.apply("parents delete 9 -", "parents insert 2 1", "parents delete 0 -", "children insert 7 1",
		"parents copy 1 10", "parents copy 2 20", "parents copy 3 30", "parents copy 4 40", "parents copy 5 50", "parents copy 6 60")
	m.expect("1 10, 2 20, 3 30, 4 40, 5 50, 6 60", "7 1")

	m.apply(append([]string{"parents truncate - -"}, fourCopies...)...)
	m.expect("1 10, 2 20, 3 30, 4 40", "7 1")
	m.expectLoaders(m.tables[0], 4)
}

// A connector may encode a key in one way in a change, and in another in a copy.
func parallelSliceKnowsChangedKeys(d *database) {
	for i, c := range keysByType {
		t := d.steppedTable(fmt.Sprint("t", i), "id:"+c.kind)
		schema := &columnar.Schema{Columns: d.columns(t.list)}
		table := d.open(t.at, schema)

		var changes []string
		for _, kind := range []string{"insert ", "copy "} {
			for key := range strings.FieldsSeq(c.keys) {
				changes = append(changes, kind+key+" 0")
			}
		}

		// Batches have one row, so all but the first would go to a loader.
		connections := len(changes)/2 + 1
		table.JointMirror.LoadInParallel(connections)
		h := d.stage(table, runstate.Artifact{Run: d.newRun(), Attempt: 1, Checkpoint: 1}, schema, rowsOf(changes))
		loads := []features.TableLoad{{Table: table, Handles: []runstate.Handle{h}}}
		d.check(table.JointMirror.LoadAll(d.ctx, loads))
		d.check(table.JointMirror.CommitAll(d.ctx, loads))

		d.expectLoaders(table, connections-1)
		d.check(table.Close())
	}
}
