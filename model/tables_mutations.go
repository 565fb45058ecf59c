package main

import "slices"

func tablesMutations() []Mutation {
	return slices.Concat(tableClaimsMutations(), tableFilesMutations(), tableLoadMutations(), tableCursorsMutations())
}

func tableClaimsMutations() []Mutation {
	with := func(exported bool, jobs ...tableJob) func(tableRule) Size {
		return func(rule tableRule) Size {
			return tableClaims{jobs: jobs, tables: 2, exported: exported, without: rule}.size()
		}
	}
	single, two := with(false, exportTables, oneTable), with(false, exportTables, overwriteTables)
	all, overwrites := with(false, exportTables, exportTables, oneTable), with(true, overwriteTables, overwriteTables, oneTable)
	return []Mutation{
		violates(SelfRefused, two(slotsAtRoot), "Slots are named after the root only"),
		violates(TableTwice, single(membersClaimed), "A run claims every member before its mark"),
		violates(TableTwice, single(claimBlocksSingle), "A claim blocks a job that lacks the root, even with `--overwrite`"),
		violates(TableTwice, single(singleMarkBlocks), "A single-table mark at a member blocks the run"),
		violates(TableTwice, overwrites(followerClaims), "An overwrite claims its members too"),
		violates(SelfRefused, two(markHoldsMember), "A claim that names a mark of the run's own sequence holds the member"),
		violates(TableTwice, overwrites(heldOnlyByMark), "A claim that names a tombstone does not"),
		violates(ClaimLeaked, single(membersReleased), "An aborting run releases its claims"),
		violates(ClaimLeaked, two(followerReleases), "So does an aborting overwrite"),
		violates(TableTwice, all(fencedBeforeRelease), "It tombstones its own slot first"),
		violates(TableTwice, all(markKeepsClaims), "It keeps the claims if that slot holds another run's mark"),
		guardedBy("the order of the root's slots, while the job has one set of roots", two(namedSlotFenced),
			"A claim is passed only after tombstoning the slot it names"),
		guardedBy("tombstones, since no run waits for a claim", two(membersOrdered), "Members are claimed in identity order"),
	}
}

func tableFilesMutations() []Mutation {
	with := func(slots uint8, jobs ...tableJob) func(tableRule) Size {
		return func(rule tableRule) Size {
			return tableFiles{jobs: jobs, tables: 2, slots: slots, without: rule}.size()
		}
	}
	one, two := with(3, overwriteTables), with(2, exportTables, overwriteTables)
	return []Mutation{
		violates(TableDeleted, one(predecessorFinished), "The latest mark's run is finished before an overwrite begins"),
		violates(DeletedEarly, one(allPublishedFirst), "All tables are published before anything is deleted"),
		violates(RootIncomplete, one(rootForgottenFirst), "A superseded run is forgotten at the root first"),
		violates(TableDeleted, one(absentTablesKept), "Files are deleted only at the new run's members"),
		violates(TableTwice, one(returningTablesListed), "An overwrite lists all runs back to one that has all of its tables"),
		violates(StaleManifest, two(memberNotes), "Each of those members gets its own forgotten note"),
		violates(TableDeleted, two(retractedPerMember), "A superseded run deletes its manifest only where it finds a note"),
		violates(RootIncomplete, one(rootManifestLast), "The root's manifest follows those of the members"),
		violates(ExitIncomplete, one(doneNoteLast), "The done note follows the root's manifest"),
	}
}

func tableLoadMutations() []Mutation {
	without := func(rule tableRule) Size {
		return tableLoad{jobs: []tableJob{exportTables, overwriteTables}, snapshots: 2, slots: 2, without: rule}.size()
	}
	return []Mutation{
		violates(MixedSnapshots, without(incompleteAborted), "A resumed run that lacks any output is aborted"),
		violates(SomeTables, without(emptyArtifactRequired), "That includes an empty artifact, which covers no range"),
		violates(UnmarkedRows, without(committedAfterMark), "The transaction commits only once the mark is the run's"),
		violates(UnmarkedRows, without(loserRollsBack), "A run that loses its slot rolls back before it finishes the winner"),
		violates(ExitIncomplete, without(lostLoadReplayed), "A lost transaction is replayed"),
		violates(SomeTables, without(replayedWhole), "A new transaction starts with the first table"),
		violates(TableTwice, without(receiptsWithRows), "The receipts commit with the rows"),
		violates(TableTwice, without(receiptsReadLocked), "A replay checks the receipts inside its transaction"),
		violates(OlderWins, without(predecessorLoaded), "The latest mark's run is loaded before an overwrite begins"),
		guardedBy("the replay, unless the server rejects a row", without(loadedBeforeMark), "The tables are loaded before the mark"),
	}
}

func tableCursorsMutations() []Mutation {
	without := func(rule tableRule) Size {
		return tableCursors{procs: 1, tables: 2, rows: 2, slots: 3, without: rule}.size()
	}
	return []Mutation{
		violates(RangeRepeated, without(positionsInMark), "The mark holds the position of every table"),
		violates(RangeRepeated, without(idlePositionKept), "A table without new rows keeps its position"),
		violates(RangeRepeated, without(absentPositionKept), "So does a table that has disappeared"),
		violates(RangeSkipped, without(newTableFromStart), "A table without a position is read from the start"),
		violates(RangeSkipped, without(positionsFromSnapshot), "Positions come from the run's snapshot"),
	}
}
