package main

import (
	"fmt"
	"strings"
)

// Size is the whole protocol within some bounds.
type Size struct {
	Model, Bounds string
	Explore       func(Bounds) Result
}

func runSize(model RunModel) Size {
	return Size{"run", model.String(), func(b Bounds) Result { return Explore(Model[RunState](model), b) }}
}

func keySize(model KeyModel) Size {
	return Size{"key", model.String(), func(b Bounds) Result { return Explore(Model[KeyState](model), b) }}
}

// QuickSizes take some seconds together.
func QuickSizes() []Size {
	return []Size{
		runSize(smallRun),
		runSize(RunModel{Units: 1, Sinks: 2, Deletions: 1, PutBacks: 1, SourceChanges: true, FsyncFails: true}),
		runSize(RunModel{Units: 2, Sinks: 1, Deletions: 1, PutBacks: 1, SourceChanges: true, FsyncFails: true}),
		runSize(RunModel{Units: 2, Sinks: 1, PutBacks: 1, FsyncFails: true, RunAlone: true}),
		keySize(KeyModel{Sinks: 1, Runs: 2, Dirs: 2, Procs: 1, Keyed: true, Wipes: 1, Deletions: 1}),
		keySize(KeyModel{Sinks: 2, Runs: 1, Dirs: 2, Procs: 1, Keyed: true, Wipes: 1, Deletions: 1, OrderDiffers: true}),
		keySize(KeyModel{Sinks: 1, Runs: 1, Dirs: 2, Procs: 2, Keyed: true, Wipes: 1, Deletions: 1, ResolveAny: true}),
		keySize(KeyModel{Sinks: 2, Runs: 1, Dirs: 2, Procs: 2, Keyed: true, PutBacks: 1}),
		keySize(KeyModel{Sinks: 1, Runs: 2, Dirs: 2, Procs: 2, Keyed: true, Wipes: 1, RunAlone: true}),
		keySize(KeyModel{Sinks: 2, Runs: 2, Dirs: 2, Procs: 1, Keyed: true, Wipes: 1, OrderDiffers: true, RunAlone: true}),
		keySize(KeyModel{Sinks: 1, Runs: 2, Dirs: 1, Procs: 2, Wipes: 1, Deletions: 1}),
		slotModel{sets: []sinkSet{setA, setB, setAB}, restarts: 1}.size(),
		slotModel{sets: []sinkSet{setA, setAB, setAB}}.size(),
		slotModel{sets: []sinkSet{setB, setAB, setBC}}.size(),
		slotModel{sets: []sinkSet{setAB, setBC}, restarts: 1}.size(),
		takeoverModel{procs: 2, takeovers: 3, drops: 1}.size(),
		rebuildModel{procs: 2, wipes: true, damages: 2, rebuilds: 3}.size(),
		rebuildModel{procs: 2, shared: true, wipes: true, damages: 2, rebuilds: 3}.size(),
		chainModel{modes: []chainMode{checkpoint}, items: 3, slots: 4}.size(),
		chainModel{modes: []chainMode{checkpoint, checkpoint}, items: 2, slots: 2}.size(),
		chainModel{modes: []chainMode{incremental, incremental}, items: 2, slots: 3}.size(),
		chainModel{modes: []chainMode{overwrite, overwrite}, items: 2, slots: 2}.size(),
		chainModel{modes: []chainMode{checkpoint, overwrite}, items: 1, slots: 2}.size(),
		moveModel{jobs: []moveJob{runIn(0), runIn(1)}, items: 3, slots: 8, tombstones: 1}.size(),
		moveModel{jobs: []moveJob{runIn(0), runIn(1), runIn(2)}, items: 2, slots: 4, tombstones: 1}.size(),
		moveModel{jobs: []moveJob{{moveReleased, 0}, {moveSkip, 0}, runIn(1)}, items: 2, slots: 5}.size(),
		tableClaims{jobs: []tableJob{exportTables, overwriteTables, oneTable}, tables: 2}.size(),
		tableClaims{jobs: []tableJob{overwriteTables, overwriteTables, oneTable}, tables: 2, exported: true}.size(),
		tableClaims{jobs: []tableJob{overwriteTables, oneTable}, tables: 2, restarts: 2}.size(),
		tableFiles{jobs: []tableJob{overwriteTables}, tables: 2, slots: 3}.size(),
		tableFiles{jobs: []tableJob{exportTables, overwriteTables}, tables: 2, slots: 2}.size(),
		tableLoad{jobs: []tableJob{exportTables, overwriteTables}, snapshots: 2, slots: 2}.size(),
		tableCursors{procs: 2, tables: 2, rows: 2, slots: 3}.size(),
		captureModel{procs: 2, jobs: []captureJob{withB}, writes: 1, marks: 2, fault: firstRunFails | serverCrashes}.size(),
		captureModel{procs: 2, jobs: []captureJob{resyncA}, writes: 1, marks: 2, losses: 1}.size(),
		captureModel{procs: 1, jobs: []captureJob{onlyA, withB, resyncB}, writes: 1, marks: 3, fault: serverCrashes}.size(),
		captureModel{procs: 1, jobs: []captureJob{withB, resyncB, copyAll}, writes: 1, marks: 2, losses: 1, fault: slotTampered}.size(),
		captureModel{procs: 1, jobs: []captureJob{withB, resyncB}, writes: 2, marks: 2, fault: sourceRestored}.size(),
		captureModel{procs: 1, jobs: []captureJob{withB}, writes: 2, marks: 2, fault: serverCrashes}.size(),
		copyModel{writes: 2, losses: 2}.size(),
		copyModel{stale: true, writes: 2, losses: 2}.size(),
		copyModel{unique: true, writes: 3}.size(),
		revokeModel{procs: 2, atomic: 3}.size(),
		revokeModel{procs: 3, atomic: 2}.size(),
		revokeModel{procs: 3, stepped: 1, atomic: 1}.size(),
		revokeModel{procs: 2, stepped: 2, atomic: 1}.size(),
		revokeModel{procs: 2, stepped: 2, atomic: 1, inOrder: true}.size(),
	}
}

// LongSizes take some minutes and some gigabytes.
func LongSizes() []Size {
	return []Size{
		runSize(RunModel{Units: 2, Sinks: 2, Deletions: 1, PutBacks: 1, SourceChanges: true, FsyncFails: true}),
		runSize(RunModel{Units: 2, Sinks: 2, PutBacks: 1, FsyncFails: true, RunAlone: true}),
		runSize(RunModel{Units: 3, Sinks: 1, Deletions: 1, PutBacks: 1, SourceChanges: true, FsyncFails: true}),
		runSize(RunModel{Units: 3, Sinks: 2, Deletions: 1, FsyncFails: true}),
		keySize(KeyModel{Sinks: 2, Runs: 2, Dirs: 2, Procs: 2, Keyed: true, Wipes: 1, Deletions: 1, OrderDiffers: true}),
		keySize(KeyModel{Sinks: 2, Runs: 2, Dirs: 2, Procs: 2, Keyed: true, Wipes: 1, PutBacks: 1, RunAlone: true}),
		keySize(KeyModel{Sinks: 2, Runs: 2, Dirs: 2, Procs: 2, Keyed: true, Deletions: 1, ResolveAny: true}),
		keySize(KeyModel{Sinks: 2, Runs: 2, Dirs: 2, Procs: 1, Keyed: true, Wipes: 2, Deletions: 2, PutBacks: 1,
			OrderDiffers: true}),
		keySize(KeyModel{Sinks: 1, Runs: 3, Dirs: 2, Procs: 2, Keyed: true, Wipes: 1, Deletions: 1}),
		keySize(KeyModel{Sinks: 2, Runs: 3, Dirs: 1, Procs: 2, Wipes: 1, Deletions: 1}),
		slotModel{sets: []sinkSet{setA, setB, setAB}, restarts: 2}.size(),
		slotModel{sets: []sinkSet{setAB, setBC}, restarts: 2}.size(),
		slotModel{sets: []sinkSet{setAB, setAB, setBC}}.size(),
		slotModel{sets: []sinkSet{setA, setB, setAB, setBC}}.size(),
		takeoverModel{procs: 3, takeovers: 2, drops: 1}.size(),
		rebuildModel{procs: 3, wipes: true, damages: 2, rebuilds: 3}.size(),
		chainModel{modes: []chainMode{checkpoint, checkpoint}, items: 2, slots: 3}.size(),
		chainModel{modes: []chainMode{overwrite, overwrite}, items: 2, slots: 3}.size(),
		chainModel{modes: []chainMode{checkpoint, overwrite}, items: 2, slots: 3}.size(),
		moveModel{jobs: []moveJob{runIn(0), runIn(1), runIn(1)}, items: 2, slots: 7, tombstones: 1}.size(),
		moveModel{jobs: []moveJob{runIn(0), runIn(1), runIn(2)}, items: 2, slots: 6, tombstones: 1}.size(),
		tableClaims{jobs: []tableJob{overwriteTables, overwriteTables, oneTable}, tables: 2, restarts: 1}.size(),
		tableClaims{jobs: []tableJob{exportTables, overwriteTables, oneTable}, tables: 3}.size(),
		tableFiles{jobs: []tableJob{overwriteTables}, tables: 3, slots: 3}.size(),
		tableFiles{jobs: []tableJob{overwriteTables}, tables: 2, slots: 4}.size(),
		tableFiles{jobs: []tableJob{exportTables, overwriteTables}, tables: 2, slots: 3}.size(),
		tableLoad{jobs: []tableJob{overwriteTables, overwriteTables}, snapshots: 3, slots: 3}.size(),
		tableCursors{procs: 2, tables: 3, rows: 1, slots: 4}.size(),
		captureModel{procs: 2, jobs: []captureJob{onlyA, withB, resyncB}, writes: 1, marks: 2, fault: serverCrashes}.size(),
		captureModel{procs: 2, jobs: []captureJob{withB, resyncB}, writes: 1, marks: 2, losses: 1}.size(),
		captureModel{procs: 2, jobs: []captureJob{onlyA, resyncA}, writes: 2, marks: 2, fault: sourceRestored}.size(),
		captureModel{procs: 1, jobs: []captureJob{withB, resyncB, copyAll}, writes: 1, marks: 3, losses: 2}.size(),
		captureModel{procs: 1, jobs: []captureJob{withB, resyncB, copyAll}, writes: 2, marks: 2, fault: slotTampered | sourceRestored}.size(),
		captureModel{procs: 1, jobs: []captureJob{onlyA, withB}, writes: 2, marks: 2, fault: sourceRestored}.size(),
		copyModel{writes: 3, losses: 1}.size(),
		copyModel{stale: true, writes: 3, losses: 1}.size(),
		revokeModel{procs: 3, atomic: 3}.size(),
		revokeModel{procs: 3, stepped: 2, atomic: 1}.size(),
		revokeModel{procs: 3, stepped: 2, atomic: 1, inOrder: true}.size(),
		revokeModel{procs: 2, stepped: 3, atomic: 1}.size(),
	}
}

// String names the bounds.
func (m RunModel) String() string {
	text := fmt.Sprintf("units %d, sinks %d", m.Units, m.Sinks)
	if m.Deletions > 0 {
		text += fmt.Sprintf(", deletions %d", m.Deletions)
	}
	if m.PutBacks > 0 {
		text += fmt.Sprintf(", put back %d", m.PutBacks)
	}
	return text + flags(map[string]bool{"source changes": m.SourceChanges, "fsync fails": m.FsyncFails, "run alone": m.RunAlone})
}

// String names the bounds.
func (m KeyModel) String() string {
	text := fmt.Sprintf("sinks %d, runs %d, dirs %d, processes %d", m.Sinks, m.Runs, m.Dirs, m.Procs)
	if m.Wipes > 0 {
		text += fmt.Sprintf(", wipes %d", m.Wipes)
	}
	if m.Deletions > 0 {
		text += fmt.Sprintf(", deletions %d", m.Deletions)
	}
	if m.PutBacks > 0 {
		text += fmt.Sprintf(", put back %d", m.PutBacks)
	}
	return text + flags(map[string]bool{"default key": !m.Keyed, "sinks listed in another order": m.OrderDiffers,
		"resolve anything": m.ResolveAny, "run alone": m.RunAlone})
}

// flags lists the names that hold, in a fixed order.
func flags(set map[string]bool) string {
	var text strings.Builder
	for _, name := range []string{"source changes", "fsync fails", "default key", "sinks listed in another order",
		"resolve anything", "run alone"} {
		if set[name] {
			text.WriteString(", " + name)
		}
	}
	return text.String()
}
