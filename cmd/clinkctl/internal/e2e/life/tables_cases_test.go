package life_test

import "testing"

// fixedTables begins a life whose steps the test chooses.
func fixedTables(t *testing.T, s setup) (*tablesLife, *export) {
	t.Parallel()
	l := beginTables(&life{setup: s, t: t})
	return l, l.exports[0]
}

func eachMode(t *testing.T, test func(t *testing.T, keyed bool)) {
	t.Run("key", func(t *testing.T) { test(t, true) })
	t.Run("cursor", func(t *testing.T) { test(t, false) })
}

func TestTableDirectoryDeletedDuringCommit(t *testing.T) {
	eachMode(t, func(t *testing.T, keyed bool) {
		l, x := fixedTables(t, setup{Keyed: keyed})
		l.killAfterMark(l.reading(x, l.runArguments(x)))
		l.stores[0].deleteDirectory("t1")
		l.export(x)
	})
}

func TestTableDirectoryDeletedAfterCommit(t *testing.T) {
	eachMode(t, func(t *testing.T, keyed bool) {
		l, x := fixedTables(t, setup{Keyed: keyed})
		l.export(x)
		l.stores[0].deleteDirectory("t1")
		l.export(x)
	})
}

// Moving the position back after a restore must include a table that the source lacks at that time.
func TestAbsentTableMovesBackWithTheJob(t *testing.T) {
	l, x := fixedTables(t, setup{TwoSinks: true})
	l.export(x)
	l.backUp(0)
	l.newRows(0)
	l.export(x)
	l.restore(l.otherThanHome())
	l.source.remove("t1", false)
	l.export(x)
	l.source.show("t1", 0)
	l.export(x)
}

// A table that has been moved back to a run still relies on that run's rows.
func TestTableDirectoryDeletedAfterMove(t *testing.T) {
	l, x := fixedTables(t, setup{})
	l.export(x)
	run := l.stores[0].roots(l.stores[0].out(), x)[0].Run
	if r := l.call("position", l.jobFile(), "--move-to", string(run), "--yes"); r.Code != 0 {
		t.Fatalf("position: exit %d", r.Code)
	}
	l.stores[0].deleteDirectory("t1")
	l.export(x)
}

// The restored sink has neither the position nor the rows of a table that joined after the backup.
func TestAbsentTableLosesItsPosition(t *testing.T) {
	l, x := fixedTables(t, setup{TwoSinks: true})
	l.export(x)
	l.backUp(0)
	l.source.show("t2", 2)
	l.export(x)
	l.restore(1 - l.otherThanHome())
	l.source.remove("t2", false)
	l.export(x)
	l.source.show("t2", 1)
	l.export(x)
}

func TestTableRowsDeclaredLost(t *testing.T) {
	l, x := fixedTables(t, setup{TwoSinks: true})
	l.export(x)
	l.backUp(0)
	l.newRows(0)
	l.killAfterMark(l.reading(x, l.runArguments(x)))
	l.restore(l.otherThanHome())
	if moves := rewinds(l.call(l.runArguments(x)...)); len(moves) != 2 {
		t.Fatalf("got the moves %q, want one for each table", moves)
	}
	l.export(x)
}

// The sink with the commit records is restored, so only the other's manifests show what to replace. One
// table returns only for a later overwrite.
func TestOverwriteReplacesUnrecordedTables(t *testing.T) {
	l, x := fixedTables(t, setup{Keyed: true, TwoSinks: true})
	l.export(x)
	l.backUp(0)
	l.overwrite(0)
	l.restore(1 - l.otherThanHome())
	l.source.remove("t1", false)
	l.overwrite(0)
	l.source.show("t1", 1)
	l.overwrite(0)
}

// The move that follows a restore must not hide the loss of a table's directory.
func TestTableDirectoryDeletedBeforeMove(t *testing.T) {
	l, x := fixedTables(t, setup{TwoSinks: true})
	l.export(x)
	l.backUp(0)
	l.newRows(0)
	l.export(x)
	l.restore(l.otherThanHome())
	l.stores[0].deleteDirectory("t1")
	l.export(x)
}

// The tables' claims name the sequence of the earlier roots, which the overwrite takes over.
func TestOverwriteAfterARootIsRecreated(t *testing.T) {
	l, x := fixedTables(t, setup{Keyed: true, TwoSinks: true})
	l.backUp(0)
	l.export(x)
	l.restore(1)
	l.export(x, "--overwrite")
	if len(x.excluded) > 0 {
		t.Errorf("tables %v had to be left out", x.excluded)
	}
}

// The first host still has the open journal of a run that the second has finished and overwritten.
func TestInterruptedRunOverwrittenElsewhere(t *testing.T) {
	l, x := fixedTables(t, setup{Keyed: true})
	l.killAfterMark(l.reading(x, l.runArguments(x)))
	l.host = 1
	l.export(x, "--overwrite")
	l.host = 0
	l.export(x)
}
