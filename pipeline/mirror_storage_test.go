package pipeline_test

import (
	"crypto/sha256"
	"fmt"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// tablesForBase is the number of tables that newShop lacks for its plans to be stored as deltas.
const tablesForBase = 14

// addQuietTables adds tables that have one row, and no column names in common for compression to remove.
func addQuietTables(w *mirrorWorld, n, width int) {
	for i := range n {
		name := fmt.Sprintf("quiet%d", i)
		columns := []string{"id int32 key", "version int64 not null"}
		for j := range width {
			columns = append(columns, fmt.Sprintf("c%.8x string", sha256.Sum256(fmt.Append(nil, i, j))))
		}
		w.source.Create(name, columns...)
		w.source.Insert(name, row{"id": "1", "version": "1"})
	}
}

func (w *mirrorWorld) tradeAndSync(runs int) {
	w.t.Helper()
	for range runs {
		trade(w)
		w.sync()
	}
}

// fileSizes returns the bytes of each file below a directory.
func (w *mirrorWorld) fileSizes(dir string) map[string]int {
	sizes := map[string]int{}
	for pending := []string{dir}; len(pending) > 0; pending = pending[1:] {
		info, err := w.mem.Outside().Stat(pending[0])
		must(w.t, err)
		if !info.Dir {
			sizes[pending[0]] = int(info.Size)
			continue
		}

		names, err := w.mem.Outside().List(pending[0])
		must(w.t, err)
		for _, name := range names {
			pending = append(pending, path.Join(pending[0], name))
		}
	}
	return sizes
}

func (w *mirrorWorld) deleteRecords(part string) {
	must(w.t, w.mirror.DeleteRecords(func(name string) bool { return strings.Contains(name, part) }))
}

// tally returns the number and total size of the entries whose names contain a text.
func tally(sizes map[string]int, part string) (count, bytes int) {
	for name, size := range sizes {
		if strings.Contains(name, part) {
			count++
			bytes += size
		}
	}
	return count, bytes
}

func TestUnchangedTablesStoreLittle(t *testing.T) {
	t.Parallel()
	const runs, moreTables = 4, 10

	// stored returns what the runs after the first add to the destination and to the state.
	stored := func(w *mirrorWorld, quiet int) (inMirror, inState int) {
		addQuietTables(w, quiet, 12)
		w.sync()
		_, mirrorBefore := tally(w.mirror.RecordSizes(), "")
		_, stateBefore := tally(w.fileSizes(state), "")
		w.tradeAndSync(runs)
		_, inMirror = tally(w.mirror.RecordSizes(), "")
		_, inState = tally(w.fileSizes(state), "")
		return inMirror - mirrorBefore, inState - stateBefore
	}

	for _, l := range []load{byLog, byCursor} {
		smallMirror, smallState := stored(newShop(t, l), tablesForBase)
		largeMirror, largeState := stored(newShop(t, l), tablesForBase+moreTables)
		inMirror := (largeMirror - smallMirror) / runs / moreTables
		inState := (largeState - smallState) / runs / moreTables
		t.Logf("%s: %d bytes at the destination and %d in the state, per run and unchanged table", l.name, inMirror, inState)
		if inMirror > 150 || inState > 150 {
			t.Error("want at most 150")
		}
	}
}

func newShopWithBase(t *testing.T) *mirrorWorld {
	w := newShop(t, byLog)
	addQuietTables(w, tablesForBase, 0)
	w.sync()
	return w
}

func TestJobWithoutStateSharesItsBase(t *testing.T) {
	t.Parallel()
	w := newShopWithBase(t)
	for range 3 {
		w.loseState()
		w.tradeAndSync(1)
	}
	if bases, _ := tally(w.mirror.RecordSizes(), "/base-"); bases != 1 {
		t.Errorf("the destination has %d bases, want 1", bases)
	}
}

func TestMarkWithBaseIsAdopted(t *testing.T) {
	t.Parallel()
	w := newShopWithBase(t)
	trade(w)
	f := w.killedAfter(func(r runstate.Record) bool { return r.Decided != nil })
	f.loseState()
	f.sync("finishing a committed run")
}

func TestLostBase(t *testing.T) {
	t.Parallel()
	w := newShopWithBase(t)
	w.tradeAndSync(1)
	trade(w)

	atMirror := w.fork()
	atMirror.deleteRecords("/base-")
	atMirror.sync("restored from the state")

	inState := w.fork()
	removeAll(t, inState.mem.Outside(), state+"/job/bases")
	inState.run(outcome.NeedsIntervention, "missing or damaged", "move "+state+"/job out of the state")
	removeAll(t, inState.mem.Outside(), state+"/job")
	inState.sync()

	w.deleteRecords("/base-")
	w.loseState()
	w.run(outcome.NeedsIntervention, "its base plan", "move the job's commit records away")
	w.deleteRecords("/key-")
	w.run(outcome.Usage, "--resync '*'")
	w.expect(w.try("*"), outcome.Done)
	w.checkEqual()
}

// runUntilSecondBase runs the job until its deltas have cost as much as a new base.
func (w *mirrorWorld) runUntilSecondBase() {
	w.t.Helper()
	for range 30 {
		w.tradeAndSync(1)
		if bases, _ := tally(w.mirror.RecordSizes(), "/base-"); bases == 2 {
			return
		}
	}
	w.t.Fatal("the job has kept its first base")
}

// TestNewBaseSurvivesACrash interrupts the run that stores a job's first base, around each write of the base
// and of a record that refers to it. With -long, it does so at every operation.
func TestNewBaseSurvivesACrash(t *testing.T) {
	t.Parallel()
	w := newShop(t, byLog)
	addQuietTables(w, tablesForBase-1, 0)
	w.sync()
	w.source.Create("notes", "id int32 key")
	w.source.Insert("notes", row{"id": "1"})

	var killed []*mirrorWorld
	concernsBase := regexp.MustCompile(`/bases|/base-|/key-|/journal\.new`)
	previous := ""
	w.mem.OnOp(func(op vfs.Op) vfs.Fault {
		if op.Modifies() || modifiesDatabase(op) {
			isNear := op.Path != previous && concernsBase.MatchString(previous+" "+op.Path)
			if *long || isNear || strings.Contains(op.Path, "/bases") {
				killed = append(killed, w.fork())
			}
			previous = op.Path
		}
		return vfs.Fault{}
	})
	w.sync()
	w.mem.OnOp(nil)

	for i, f := range killed {
		f.fork().afterPowerLoss(*seed + uint64(i)).sync()
		f.sync()
	}
	t.Logf("%d operations", len(killed))
}
