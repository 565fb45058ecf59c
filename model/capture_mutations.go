package main

type captureRule uint32

const (
	lastRunFinished captureRule = 1 << iota
	startsAtStored
	confirmedChecked
	markReread
	wholeTransactions
	slotNotRecreated
	publishedBeforeSnapshot
	adoptedAtSnapshot
	firstRunLocks
	adoptedUnderLock
	droppedUnderLock
	lockNotRetaken
	droppedWithoutMark
	streamedToSnapshot
	copiedChangesSkipped
	uncopiedTablesSkipped
	copyTruncates
	mirroredAfterMark
	mirroredAtomically
	spoolReplayed
	receiptChecked
	laterReceiptChecked
	affectedCopied
	partialNotMirrored
	wholeRunAffected
	acknowledgedAfterEnd
	partialNotAcknowledged
	acknowledgedAtEnd
	acknowledgedAtStart
	witnessChecked
	witnessRetained
	copyHasWitness
)

var (
	onlyA, withB     = captureJob{tables: tableA}, captureJob{tables: bothTables}
	resyncA          = captureJob{tableA, tableA}
	resyncB, copyAll = captureJob{bothTables, tableB}, captureJob{bothTables, bothTables}
)

func captureMutations() []Mutation {
	with := func(m captureModel, jobs ...captureJob) func(captureRule) Size {
		return func(rule captureRule) Size {
			m.jobs, m.without = jobs, rule
			return m.size()
		}
	}
	one := with(captureModel{procs: 1, writes: 2, marks: 2, fault: serverCrashes}, withB)
	two := with(captureModel{procs: 2, writes: 1, marks: 2}, withB)
	first := with(captureModel{procs: 2, marks: 1, fault: firstRunFails}, withB)
	added := with(captureModel{procs: 1, writes: 1, marks: 3, fault: serverCrashes}, onlyA, withB)
	resync := with(captureModel{procs: 1, writes: 1, marks: 2}, withB, resyncB)
	tampered := with(captureModel{procs: 1, writes: 1, marks: 2, fault: slotTampered}, withB)
	restored := with(captureModel{procs: 1, writes: 2, marks: 2, fault: sourceRestored}, withB)
	lost := with(captureModel{procs: 1, writes: 1, marks: 2, losses: 1}, withB, resyncB)
	lostTwo := with(captureModel{procs: 2, writes: 1, marks: 2, losses: 1}, resyncA)
	return []Mutation{
		violates(MirrorDiverged, one(lastRunFinished), "The last mark's run is finished before the log is read"),
		violates(ChangeTwice, one(startsAtStored), "Changes up to the stored position are skipped, wherever the slot is"),
		violates(MirrorDiverged, tampered(confirmedChecked), "The slot's confirmed position must not exceed the stored one"),
		violates(FalseAlarm, two(markReread), "If it does, the process looks for a newer mark before exit 4"),
		violates(MirrorMixed, one(wholeTransactions), "A window consists of whole transactions"),
		guardedBy("the check of the confirmed position", tampered(slotNotRecreated),
			"The slot of a stored position is recreated only to copy every table"),
		violates(MirrorDiverged, tampered(slotNotRecreated|confirmedChecked), "The previous rule and its guard"),
		violates(MirrorMixed, one(publishedBeforeSnapshot), "The publication is created before the slot"),
		violates(ChangeTwice, one(adoptedAtSnapshot), "A run that adopts a slot commits the position of its own snapshot"),
		violates(FalseAlarm, first(firstRunLocks|adoptedUnderLock), "Every first run takes the advisory lock"),
		violates(FalseAlarm, first(adoptedUnderLock), "It adopts a slot only if it sees it on the lock's connection"),
		violates(FalseAlarm, first(droppedUnderLock), "A failed first run drops its slot only on the lock's connection"),
		violates(FalseAlarm, first(lockNotRetaken), "It does not take a lost lock again to do so"),
		violates(FalseAlarm, first(droppedWithoutMark), "It first checks that there is no mark"),
		violates(MirrorMixed, added(publishedBeforeSnapshot), "A new table is added to the publication before its snapshot"),
		violates(MirrorMixed, resync(streamedToSnapshot), "The other tables are streamed exactly up to the snapshot"),
		violates(ChangeTwice, resync(copiedChangesSkipped), "A copied table's changes before the snapshot are skipped"),
		violates(MirrorMixed, added(uncopiedTablesSkipped), "So are all changes of a published table that has not been copied"),
		violates(ChangeTwice, resync(copyTruncates), "A truncate precedes the copy"),
		violates(MirrorDiverged, one(mirroredAfterMark), "The mirror commits after the mark"),
		violates(MirrorMixed, one(mirroredAtomically), "It applies all tables in one transaction"),
		violates(MirrorDiverged, one(spoolReplayed), "A lost transaction is replayed from the spools"),
		violates(MirrorDiverged, two(receiptChecked), "A replay checks the receipts"),
		violates(MirrorDiverged, lostTwo(laterReceiptChecked), "A later run's receipt also stops the replay"),
		violates(MirrorDiverged, lost(affectedCopied), "The tables affected by a partial run are copied before the job continues"),
		violates(MirrorMixed, lost(partialNotMirrored), "The mirror applies nothing of a run that has lost a spool"),
		violates(MirrorMixed, lost(wholeRunAffected), "Every table with data in that run is then affected"),
		violates(AcknowledgedEarly, one(acknowledgedAfterEnd), "The slot is acknowledged only after the run has ended"),
		violates(AcknowledgedEarly, lost(partialNotAcknowledged), "A partial run is not acknowledged"),
		violates(LogRetained, one(acknowledgedAtEnd), "A run that is done is acknowledged before exit"),
		violates(LogRetained, one(acknowledgedAtStart), "The next run repeats the acknowledgement"),
		violates(MirrorDiverged, restored(witnessChecked), "The stored witness must appear again"),
		violates(MirrorDiverged, restored(witnessRetained), "Acknowledgements stop before the witness, and every run checks it"),
		violates(MirrorDiverged, restored(copyHasWitness), "The witness of a copy is a marker written after its snapshot"),
		violates(FalseAlarm, added(witnessRetained|copyHasWitness), "The two previous rules, without a restore"),
	}
}
