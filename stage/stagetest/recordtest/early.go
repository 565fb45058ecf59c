package recordtest

import (
	"fmt"
	"strings"
	"sync/atomic"

	"github.com/clinkctl/clinkctl/internal/message/loading"
	"github.com/clinkctl/clinkctl/stage"
)

// This file has the laws of a mirror that begins to load a slice while it is staged.

// sliceRows is enough for the load to try all its connections.
const sliceRows = 24

// openEarlyMirrors returns mirrors whose batches are so small that every slice is loaded early.
func (d *database) openEarlyMirrors(connections int) *mirrors {
	d.Helper()
	m := d.openMirrorsWith("int64", map[string]any{"batch_rows": 2})
	m.LoadInParallel(connections)
	return m
}

// withSlice appends a slice of parents to some changes, and also returns its rows in the form of expect.
func withSlice(changes ...string) (_ []string, rows string) {
	var copied []string
	for id := 11; id < 11+sliceRows; id++ {
		changes = append(changes, fmt.Sprint("parents copy ", id, " 5"))
		copied = append(copied, fmt.Sprint(id, " 5"))
	}
	return changes, strings.Join(copied, ", ")
}

func earlySliceIsLoadedOnce(d *database) {
	for _, connections := range []int{1, 3} {
		m := d.openEarlyMirrors(connections)
		m.apply("parents truncate - -", "children truncate - -")
		m.apply("parents insert 1 1")

		changes, rows := withSlice("parents delete 1 -", "children insert 7 1")
		w := m.stageWindow(changes...)

		// LoadAll reads the start of the file for its changes. It would start again to load the slice.
		var starts atomic.Int32
		ctx := loading.With(m.ctx, func(at loading.Position) {
			if at.Name == w.handles[0][0].Name && at.Rows == 1 {
				starts.Add(1)
			}
		})
		m.check(m.LoadAll(ctx, m.loads(w)))
		if starts.Load() != 1 {
			m.Fatalf("LoadAll has read the file %d times, with %d connections", starts.Load(), connections)
		}
		m.expect("1 1", "")

		m.check(m.CommitAll(m.ctx, m.loads(w)))
		m.expect(rows, "7 1")
		m.expectState(w, stage.Published)
		m.close()
	}
}

// The row 11 has been deleted and inserted again, and 12 has an outdated change.
func earlySliceFollowsChanges(d *database) {
	m := d.openEarlyMirrors(3)
	changes, rows := withSlice("parents delete 11 -", "parents insert 12 1", "parents delete 9 -")
	m.apply(changes...)
	m.expect(rows, "")
	m.expectLoaders(m.tables[0], 2)

	changes, rows = withSlice("parents truncate - -")
	m.apply(changes...)
	m.expect(rows, "")
}

// A load that stayed open would block the other process.
func earlySliceEndsWithItsRun(d *database) {
	changes, rows := withSlice()
	for _, end := range []func(*mirrors, window){
		func(m *mirrors, w window) { m.check(m.tables[0].Sweep(m.ctx, w.run, nil)) },
		func(m *mirrors, _ window) { m.close() },
		func(m *mirrors, _ window) { m.apply("children insert 7 1") },
	} {
		other := d.openMirrors()
		other.apply("parents truncate - -")

		m := d.openEarlyMirrors(2)
		end(m, m.stageWindow(changes...))
		other.apply("children truncate - -")
		other.expect("", "")

		other.apply(changes...)
		other.expect(rows, "")
		other.close()
	}
}

func earlySliceIsFenced(d *database) {
	m := d.openEarlyMirrors(3)
	changes, _ := withSlice()
	w := m.stageWindow(changes...)
	m.check(d.openMirrors().Fence(m.ctx, w.handles[0][0]))

	if err := m.LoadAll(m.ctx, m.loads(w)); err == nil {
		m.Fatalf("a fenced run was loaded")
	}
	m.wantError(m.CommitAll(m.ctx, m.loads(w)), stage.ErrRejected)
	m.expect("", "")
}
