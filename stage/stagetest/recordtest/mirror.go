package recordtest

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/changecolumn"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// RunMirror checks the laws of features.JointMirror. newDatabase must return a different database each time,
// which has foreign keys.
func RunMirror(t *testing.T, newDatabase func(*testing.T) Database) {
	runLaws(t, newDatabase, []law{
		{"AllTablesChangeAtTheCommit", changeAtCommit},
		{"ChangesApplyInTheSourcesOrder", sourceOrder},
		{"ACopyReplacesTheRows", copyReplaces},
		{"ATableWithoutArtifactsIsLeftAlone", leftAlone},
		{"ARepeatedCommitChangesNothing", repeatedCommit},
		{"ALostTransactionIsReplayed", lostTransaction},
		{"TwoProcessesCommitOnce", twoProcesses},
		{"SweepRollsBack", sweepRollsBack},
		{"ARejectedRowIsADataErrorAndChangesNoTable", rejectedRow},
		{"ALostSpoolChangesNoTable", lostSpool},
		{"FenceStopsTheRunAtEveryTable", fenceStops},
		{"FenceKeepsWhatHasCommitted", fenceAfterCommit},
		{"AParallelSliceWaitsForTheCommit", parallelSliceWaits},
		{"AParallelSliceFollowsTheChanges", parallelSliceFollowsChanges},
		{"AParallelSliceKnowsChangedKeysOfAllTypes", parallelSliceKnowsChangedKeys},
		{"AnEarlySliceIsLoadedOnce", earlySliceIsLoadedOnce},
		{"AnEarlySliceFollowsTheChanges", earlySliceFollowsChanges},
		{"AnEarlySliceEndsWithItsRun", earlySliceEndsWithItsRun},
		{"AnEarlySliceIsStoppedByAFence", earlySliceIsFenced},
		{"ARangeIsDeletedAtItsPlaceAmongTheChanges", rangeIsDeleted},
		{"AMigrationKeepsTheRows", migrationKeepsRows},
		{"ReferrersAreTheTablesWithForeignKeys", referrers},
		{"ASearchFindsTheCommittedRows", searchFinds},
		{"ALooseSearchMissesNoSpelling", looseSearch},
	})
}

// mirrors is one process's view of the tables parents and children, which have the columns id and v.
type mirrors struct {
	*database
	schema *columnar.Schema
	tables []*features.Sink
	features.JointMirror
}

var mirrorNames = []string{"parents", "children"}

func (d *database) openMirrors() *mirrors { return d.openMirrorsOf("int64") }

// openMirrorsOf gives v a type.
func (d *database) openMirrorsOf(valueType string) *mirrors {
	d.Helper()
	return d.openMirrorsWith(valueType, map[string]any{})
}

// openMirrorsWith also takes further options of the tables.
func (d *database) openMirrorsWith(valueType string, options map[string]any) *mirrors {
	d.Helper()
	options["changes"] = true
	columns := fmt.Sprintf("%s:string,id:int64,v:%s,%s:int64,%s:int64", stage.RowKind, valueType, changecolumn.Position, changecolumn.Sequence)
	m := &mirrors{database: d, schema: &columnar.Schema{Columns: d.columns(columns)}}
	for _, name := range mirrorNames {
		at, err := d.Backend.TableSets.Member(d.place(name, options), d.Prefix+"{table}", stage.SourceTable{Name: name})
		d.check(err)
		m.tables = append(m.tables, d.open(at, m.schema))
	}
	m.JointMirror = m.tables[0].JointMirror
	return m
}

func (m *mirrors) close() {
	m.Helper()
	for _, t := range m.tables {
		m.check(t.Close())
	}
}

// window is the artifacts of a run, by table. A table without changes has none.
type window struct {
	run     runstate.Token
	handles [][]runstate.Handle
}

// stageWindow prepares changes of the form "TABLE KIND ID V", each as a transaction. The kind "copy" is a row of a
// copy, and "recopy" the truncate before it.
func (m *mirrors) stageWindow(changes ...string) window {
	m.Helper()
	rows := map[string][]string{}
	for i, change := range changes {
		table, row, _ := strings.Cut(change, " ")
		position, sequence := i+1, 1
		if values, isCopy := strings.CutPrefix(row, "copy "); isCopy {
			row = "insert " + values
			position = len(changes)
			sequence = changecolumn.Copied
		}
		if row == "recopy" {
			row = changecolumn.Truncate + " - -"
			position = len(changes)
			sequence = changecolumn.BeforeCopy
		}
		rows[table] = append(rows[table], fmt.Sprint(row, " ", position, " ", sequence))
	}
	w := window{run: m.newRun(), handles: make([][]runstate.Handle, len(m.tables))}
	for i, name := range mirrorNames {
		if rows[name] != nil {
			a := runstate.Artifact{Run: w.run, Attempt: 1, Subtask: i, Checkpoint: 1}
			w.handles[i] = []runstate.Handle{m.stage(m.tables[i], a, m.schema, rows[name])}
		}
	}
	return w
}

func (m *mirrors) loads(w window) (loads []features.TableLoad) {
	for i, t := range m.tables {
		loads = append(loads, features.TableLoad{Table: t, Handles: w.handles[i]})
	}
	return loads
}

// apply stages and commits changes, as a run without failures does.
func (m *mirrors) apply(changes ...string) window {
	m.Helper()
	w := m.stageWindow(changes...)
	m.check(m.LoadAll(m.ctx, m.loads(w)))
	m.check(m.CommitAll(m.ctx, m.loads(w)))
	return w
}

// expect compares the rows of both tables, given in the form "1 10, 2 20".
func (m *mirrors) expect(parents, children string) {
	m.Helper()
	for i, rows := range []string{parents, children} {
		m.expectRows(mirrorNames[i], "id v", slices.DeleteFunc(strings.Split(rows, ", "), func(row string) bool { return row == "" })...)
	}
}

func (m *mirrors) expectState(w window, want stage.State) {
	m.Helper()
	for i, handles := range w.handles {
		for _, h := range handles {
			evidence, err := m.tables[i].Inspect(m.ctx, h)
			m.check(err)
			if evidence.State != want {
				m.Fatalf("the artifact of %s is %v, want %v", mirrorNames[i], evidence.State, want)
			}
		}
	}
}

// twoInserts is a window with a row for each table.
var twoInserts = []string{"parents insert 1 10", "children insert 7 1"}

func changeAtCommit(d *database) {
	m := d.openMirrors()
	w := m.stageWindow(twoInserts...)
	for range 2 { // a process that resumes the run loads it again
		m.check(m.LoadAll(m.ctx, m.loads(w)))
		m.expect("", "")
		m.expectState(w, stage.Staged)
	}
	m.check(m.CommitAll(m.ctx, m.loads(w)))
	m.expect("1 10", "7 1")
	m.expectState(w, stage.Published)
}

// The foreign key allows these changes in no order that takes one table after the other.
func sourceOrder(d *database) {
	m := d.openMirrors()
	m.AddForeignKey("children", "v", "parents")
	m.apply(twoInserts...)
	m.apply("parents insert 2 20", "children update_before 7 1", "children update_after 8 2", "parents delete 1 10",
		"parents update_after 2 21", "parents insert 3 30", "parents delete 3 30")
	m.expect("2 21", "8 2")
}

func copyReplaces(d *database) {
	m := d.openMirrors()
	m.apply(twoInserts...)
	m.apply("children insert 8 2", "parents recopy", "parents copy 2 20", "parents copy 3 -")
	m.expect("2 20, 3 -", "7 1, 8 2")
	m.apply("children insert 9 3", "children truncate - -", "children insert 7 3")
	m.expect("2 20, 3 -", "7 3")
}

func leftAlone(d *database) {
	m := d.openMirrors()
	m.apply(twoInserts...)
	m.apply("children delete 7 1") // the first mirror holds the transaction even so
	m.apply()
	m.expect("1 10", "")
}

func repeatedCommit(d *database) {
	m := d.openMirrors()
	first := m.apply(twoInserts...)
	m.apply("parents update_after 1 11", "children delete 7 1")
	for _, process := range []*mirrors{m, d.openMirrors()} {
		m.check(process.LoadAll(m.ctx, process.loads(first)))
		m.check(process.CommitAll(m.ctx, process.loads(first)))
		m.expect("1 11", "")
	}
}

func lostTransaction(d *database) {
	m := d.openMirrors()
	w := m.stageWindow(twoInserts...)
	m.check(m.LoadAll(m.ctx, m.loads(w)))
	m.close()
	m.expect("", "")
	m = d.openMirrors()
	m.check(m.CommitAll(m.ctx, m.loads(w)))
	m.expect("1 10", "7 1")
	m.expectState(w, stage.Published)
}

// The rows of a copy are inserted, so a second commit of them would fail or repeat them.
func twoProcesses(d *database) {
	processes := []*mirrors{d.openMirrors(), d.openMirrors()}
	w := processes[0].stageWindow("parents copy 1 10", "children copy 7 1")
	var group errgroup.Group
	for _, m := range processes {
		group.Go(func() error { return m.CommitAll(m.ctx, m.loads(w)) })
	}
	d.check(group.Wait())
	processes[0].expect("1 10", "7 1")
}

func sweepRollsBack(d *database) {
	m := d.openMirrors()
	w := m.stageWindow(twoInserts...)
	m.check(m.LoadAll(m.ctx, m.loads(w)))
	for _, t := range m.tables {
		m.check(t.Sweep(m.ctx, w.run, nil))
	}
	d.openMirrors().apply("parents insert 1 11") // which would wait for the row's lock
	m.wantError(m.CommitAll(m.ctx, m.loads(w)), stage.ErrRestage)
	m.expect("1 11", "")
}

func rejectedRow(d *database) {
	m := d.openMirrors()
	m.AddForeignKey("children", "v", "parents")
	w := m.stageWindow("parents insert 1 10", "children insert 7 1", "children insert 8 99")
	err := m.LoadAll(m.ctx, m.loads(w))
	if _, isData := errors.AsType[*format.DataError](err); !isData || !strings.Contains(err.Error(), "children") {
		m.Fatalf("got %v, want a data error that names the table", err)
	}
	m.wantError(m.CommitAll(m.ctx, m.loads(w)), stage.ErrRejected)
	m.expect("", "")
	m.apply(twoInserts...)
	m.expect("1 10", "7 1")
}

func lostSpool(d *database) {
	m := d.openMirrors()
	w := m.stageWindow(twoInserts...)
	files, err := os.ReadDir(d.spool)
	m.check(err)
	m.check(os.Remove(d.spool + "/" + files[0].Name()))
	m.wantError(m.CommitAll(m.ctx, m.loads(w)), stage.ErrRestage)
	m.expect("", "")
}

func fenceStops(d *database) {
	m := d.openMirrors()
	w := m.stageWindow(twoInserts...)
	for range 2 {
		m.check(m.tables[1].JointMirror.Fence(m.ctx, w.handles[1][0]))
	}
	other := d.openMirrors()
	m.wantError(other.CommitAll(m.ctx, other.loads(w)), stage.ErrRejected)
	w.handles[1] = nil // as once it has been declared lost
	m.wantError(other.CommitAll(m.ctx, other.loads(w)), stage.ErrRejected)
	m.expect("", "")
}

func fenceAfterCommit(d *database) {
	m := d.openMirrors()
	w := m.apply(twoInserts...)
	m.check(m.Fence(m.ctx, w.handles[0][0]))
	m.check(m.CommitAll(m.ctx, m.loads(w)))
	m.expectState(w, stage.Published)
	m.expect("1 10", "7 1")
}

func referrers(d *database) {
	d.openMirrors()
	d.AddForeignKey("children", "v", "parents")
	m := d.openMirrors()
	parents, ofParents, err := m.tables[0].JointMirror.Referrers(m.ctx)
	m.check(err)
	children, ofChildren, err := m.tables[1].JointMirror.Referrers(m.ctx)
	m.check(err)
	if parents == children || !slices.Equal(ofParents, []string{children}) || len(ofChildren) > 0 {
		m.Fatalf("%s has the referrers %q, and %s has %q", parents, ofParents, children, ofChildren)
	}
}
