package main

import "math/bits"

// The tables model is four systems that share these definitions: tableClaims, tableFiles,
// tableLoad and tableCursors. Sets of tables and sets of slots are bit masks, and a committed run
// has the number of its slot.

// Invariants of the tables model.
const (
	TableTwice     = "a key's rows reach a table twice"
	SelfRefused    = "a job is refused because of its own runs"
	RootIncomplete = "a root manifest lists an incomplete table"
	TableDeleted   = "a table that has disappeared loses its data or manifest"
	ExitIncomplete = "a process exits with its run incomplete"
	MixedSnapshots = "a run has tables from two snapshots"
	SomeTables     = "a database shows only some tables of a run"
	UnmarkedRows   = "a database shows rows that no mark lists"
	OlderWins      = "an older run replaces a newer one"
	RangeRepeated  = "a cursor range is repeated"
	RangeSkipped   = "a cursor range is skipped"
)

type tableJob string

const (
	exportTables    tableJob = "export"
	overwriteTables tableJob = "overwrite"
	oneTable        tableJob = "single"
)

type tableRule uint64

const (
	slotsAtRoot tableRule = 1 << iota
	membersClaimed
	membersOrdered
	namedSlotFenced
	claimBlocksSingle
	singleMarkBlocks
	followerClaims
	markHoldsMember
	heldOnlyByMark
	membersReleased
	followerReleases
	fencedBeforeRelease
	markKeepsClaims

	predecessorFinished
	allPublishedFirst
	rootForgottenFirst
	absentTablesKept
	returningTablesListed
	memberNotes
	retractedPerMember
	rootManifestLast
	doneNoteLast

	incompleteAborted
	emptyArtifactRequired
	loadedBeforeMark
	committedAfterMark
	loserRollsBack
	lostLoadReplayed
	replayedWhole
	receiptsWithRows
	receiptsReadLocked
	predecessorLoaded

	positionsInMark
	idlePositionKept
	absentPositionKept
	newTableFromStart
	positionsFromSnapshot
)

func allOf(count uint8) uint8     { return 1<<count - 1 }
func has(set, element uint8) bool { return set>>element&1 != 0 }
func highest(set uint8) uint8     { return uint8(bits.Len8(set)) - 1 }
