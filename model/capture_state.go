package main

// Tables and changes are bit sets. Bit 2w+t is the change that write w makes to table t.
const tableA, tableB, bothTables uint8 = 1, 2, 3

func changesOf(tables uint8) uint8 { return tables * 0b01010101 }

// logEntry is a transaction that changes rows or adds tables to the publication. Its commit time is
// the number of restores before it, which is enough to tell two histories apart.
type logEntry struct{ changes, adds, time uint8 }

// captureSource is the server. A position is a number of transactions. Markers take no space: the
// witness at position n is represented by transaction n, and a slot at n still sends that witness.
type captureSource struct {
	log                [7]logEntry // from index 1
	end                uint8
	hasSlot            bool
	created, confirmed uint8
	lock               uint8 // the holder of the advisory lock, plus one
}

// between returns the changes after from and up to to, those of them that the slot sends, and the
// publication's tables at to.
func (src *captureSource) between(from, to uint8) (all, sent, publication uint8) {
	for position, entry := range src.log[:to+1] {
		publication |= entry.adds
		if uint8(position) > from {
			all, sent = all|entry.changes, sent|entry.changes&changesOf(publication)
		}
	}
	return all, sent, publication
}

func (src *captureSource) rowsAt(position, tables uint8) uint8 {
	all, _, _ := src.between(0, position)
	return all & changesOf(tables)
}

func (src *captureSource) write(entry logEntry) {
	src.end++
	src.log[src.end] = entry
}

func (src *captureSource) setSlot(exists bool) {
	src.hasSlot = exists
	src.created = 0
	src.confirmed = 0
	if exists {
		src.created, src.confirmed = src.end, src.end
	}
}

// captureRun is a mark, its staged data and its outcome.
type captureRun struct {
	position, tables     uint8
	witness, witnessTime uint8
	copied               uint8 // tables
	snapshot, streamed   uint8 // changes
	want                 uint8 // the source's rows at position; read only by the invariants

	lostFiles, lostSpools, published uint8 // tables
	receipt, ended                   bool
	affected                         uint8 // tables; not empty if the run ended as partial
}

// touched returns the tables for which the run stages data.
func (r *captureRun) touched() uint8 {
	tables := r.copied
	for _, table := range [...]uint8{tableA, tableB} {
		if r.streamed&changesOf(table) != 0 {
			tables |= table
		}
	}
	return tables
}

type capturePC uint8

const (
	captureRead capturePC = iota
	capturePublish
	captureApply
	captureApplyRest
	captureEnd
	captureAcknowledge
	capturePlan
	captureLock
	captureSlot
	captureSnapshot
	captureStream
	captureMark
	captureCheckMark
	captureDrop
	captureDone
)

// captureJob is a command line: the tables that it selects and those that it names in --resync.
type captureJob struct{ tables, resync uint8 }

type captureProcess struct {
	pc       capturePC
	job      uint8
	last     uint8 // the last mark that it has read or written
	own      bool  // it wrote that mark
	created  bool  // it created the slot in a first run that can fail
	loadable uint8 // tables in its open transaction or open spool files
	run      captureRun
}

type captureState struct {
	source captureSource
	marks  [6]captureRun // from index 1
	tail   uint8
	mirror uint8 // changes
	procs  [2]captureProcess

	writes, losses, restores uint8
	disturbed                bool // by a third party, a restore or lost staged data
	movedBack                bool

	falseAlarm, diverged, missing, acknowledgedEarly, retained bool
}
