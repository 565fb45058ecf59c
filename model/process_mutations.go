package main

// violates describes a mutated model that must violate an invariant.
func violates(invariant string, size Size, rule string) Mutation {
	return Mutation{Rule: rule, Bounds: size.Bounds, Finds: invariant, Explore: size.Explore}
}

// guardedBy describes a mutated model that another rule keeps correct.
func guardedBy(guard string, size Size, rule string) Mutation {
	return Mutation{Rule: rule, Bounds: size.Bounds, GuardedBy: guard, Explore: size.Explore}
}

func slotMutations() []Mutation {
	without := func(rule slotRule, others ...sinkSet) Size {
		return slotModel{sets: append([]sinkSet{setAB}, others...), without: rule}.size()
	}
	return []Mutation{
		violates(CommittedTwice, without(markIfAbsent, setA), "A mark is written with put-if-absent"),
		violates(CommittedTwice, without(markReadBack, setA), "A run commits only if it reads back its own mark"),
		violates(CommittedTwice, without(slotJournaled, setA), "A run commits only in the slot recorded in `begun`"),
		violates(CommittedTwice, without(claimEverySink, setB), "A multi-sink run claims every sink"),
		violates(CommittedTwice, without(claimIfAbsent, setA), "A claim is written with put-if-absent"),
		violates(CommittedTwice, without(claimReadBack, setA), "A claim is read back"),
		violates(CannotFinish, without(ownClaimKept), "A claim that names the run's slot counts as its own"),
		violates(ClaimedTwice, without(ownSlotChecked, setBC), "A run stops claiming once its own slot is occupied"),
		violates(FalselyTaken, without(claimSuperseded, setA), "A claim without a commit can be superseded"),
		violates(CommittedTwice, without(tombstoneBeforeSuperseding, setA),
			"A claim is superseded only after tombstoning the slot it names"),
		violates(CommittedTwice, without(tombstoneReadBack, setA), "That tombstone is read back"),
		violates(CannotFinish, without(tombstoneFreesNext, setA), "The slot after a tombstone is free"),
		violates(CommittedTwice, without(foreignClaimBlocks, setB), "A claim that names a slot at a sink outside the run's set blocks the run"),
		violates(ClaimLeaked, without(claimsReleased, setB), "An aborting run releases its claims"),
		violates(CommittedTwice, without(tombstoneBeforeRelease, setAB, setB), "It tombstones its own slot first"),
		violates(CommittedTwice, without(winnerKeepsClaims, setAB, setB), "It keeps the claims if that slot holds another run's mark"),
		guardedBy("tombstones, since no run waits for a claim", without(claimsOrdered, setAB, setB),
			"Sinks are claimed in identity order"),
	}
}

func takeoverMutations() []Mutation {
	without := func(rule takeoverRule) Size {
		return takeoverModel{procs: 2, takeovers: 2, drops: 1, without: rule}.size()
	}
	return []Mutation{
		violates(MarkedButAborted, without(stagedRunTombstones), "An abort tombstones if its journal shows the run fully staged"),
		violates(MarkedButAborted, without(droppedRunTombstones), "It also tombstones if a unit has been dropped since then"),
		violates(MarkedButAborted, without(abortReadsBack), "An abort that reads back the run's mark commits instead"),
		violates(DecidedSwept, without(abortBeforeDelete), "An abort is journaled before files are deleted"),
		violates(DecidedSwept, without(noAttemptSweep), "There is no sweep at the start of an attempt"),
		violates(DecidedSwept, without(droppedFilesKept), "A dropped unit's files are kept until the run ends"),
		violates(NotInMark, without(markRecordsTaken), "The mark's records take precedence over the journal's"),
		violates(MarkedButAborted, without(appendsFenced), "An append fails if another process appended first"),
		guardedBy("the slot", without(ownershipConfirmed), "Ownership is confirmed before the mark"),
	}
}

func rebuildMutations() []Mutation {
	without := func(rule rebuildRule, procs int) Size {
		return rebuildModel{procs: procs, wipes: true, damages: 1, rebuilds: 2, without: rule}.size()
	}
	return []Mutation{
		violates(DeliveredTwice, without(proofRequired, 1), "A rebuild requires proof that the file was never published"),
		violates(DeliveredTwice, without(copyElected, 2), "A put-if-absent note elects one replacement per lost copy"),
		violates(NeedlessLoss, without(noteFollowed, 1), "The note is read before a loss is reported"),
		violates(NeedlessLoss, without(recordBeforeAbort, 1), "The replacement is recorded before the old copy is aborted"),
		violates(NeedlessLoss, without(sweepAfterPublish, 1), "A committed run is swept only after publishing"),
		guardedBy("the note", without(supersededAborted, 2), "Superseded copies are aborted before publishing"),
		violates(DeliveredTwice, without(supersededAborted|copyElected, 1), "That abort and the note, with one process"),
		guardedBy("the note", without(abortedOnResume, 2), "The abort is repeated on every resume"),
		violates(DeliveredTwice, without(abortedOnResume|copyElected, 1), "That repetition and the note, with one process"),
	}
}

func chainMutations() []Mutation {
	in := func(slots uint8, modes ...chainMode) func(chainRule) Size {
		return func(rule chainRule) Size {
			return chainModel{modes: modes, items: 2, slots: slots, without: rule}.size()
		}
	}
	checkpoints, increments := in(3, checkpoint), in(3, incremental)
	overwrites, mixed := in(2, overwrite, overwrite), in(3, checkpoint, overwrite)
	racing := in(3, checkpoint, checkpoint)
	return []Mutation{
		violates(ItemTwice, checkpoints(tombstonesSkipped), "The position is that of the latest mark, skipping tombstones"),
		violates(ItemMissing, checkpoints(latestFinished), "The latest mark's run is finished before another begins"),
		violates(ItemMissing, increments(finishedBeforeExit), "It is also finished if there is nothing to export"),
		violates(ItemTwice, racing(oneSnapshot), "The position and the slot come from the same read"),
		violates(ItemTwice, racing(loserReplans), "A run that loses its slot aborts"),
		violates(ItemTwice, increments(positionCumulative), "The position includes all earlier runs"),
		violates(ItemMissing, checkpoints(finalWhenExhausted), "A link is final only if nothing remains"),
		violates(NoOpenRun, checkpoints(successorBeforeEnded), "The successor's journal precedes a committed link's `ended`"),
		violates(NoOpenRun, checkpoints(successorBeforeAborted), "It also precedes `ended` of a link that lost its slot"),
		violates(NotClosed, checkpoints(abandonCloses), "`abandon` of a later link writes a `closed` tombstone"),
		violates(NotClosed, checkpoints(closeRetried), "`abandon` retries at the tail if the slot is taken"),
		violates(ClosedComplete, racing(finalNotClosed), "That retry stops at a final mark"),
		violates(NotClosed, checkpoints(closedRespected), "No link follows a `closed` tombstone"),
		violates(ItemMissing, increments(positionAsPlanned), "An incremental position covers only the files that were read"),
		violates(EmptyRun, increments(noEmptyRun), "No run begins without new data"),
		violates(ItemTwice, mixed(allRunsListed), "An overwrite lists all runs back to and including the previous overwrite"),
		violates(ItemTwice, overwrites(forgottenRunsListed), "That list includes runs with a note, since `forget` can crash"),
		violates(DeletedEarly, overwrites(overwriteInOneRun), "An overwrite commits in one run"),
		violates(DeletedEarly, overwrites(publishBeforeDelete), "New files are published before old files are deleted"),
		violates(FalseLoss, overwrites(noteBeforeDelete), "A superseded run's note precedes its deletion"),
		violates(StaleManifest, overwrites(manifestBeforeFiles), "Its manifest is deleted before its files"),
		violates(OldCopyRemains, overwrites(manifestLast), "The new manifest is written after the deletions"),
		violates(FalseLoss, overwrites(noteCheckedOnLoss), "The note is read after a file is found missing"),
		violates(StaleManifest, overwrites(noteCheckedAfterManifest), "A manifest's writer then reads the note, and deletes the manifest if there is one"),
		violates(StaleManifest, overwrites(resumeRemovesManifest), "Resuming a run that has a note deletes its manifest"),
		guardedBy("the two later reads of the note", overwrites(noteCheckedOnResume), "A resumed run that has a note is not published"),
	}
}

func moveMutations() []Mutation {
	with := func(jobs ...moveJob) func(moveRule) Size {
		return func(rule moveRule) Size {
			return moveModel{jobs: jobs, items: 3, slots: 6, tombstones: 1, without: rule}.size()
		}
	}
	two, twoMovers := with(runIn(0), runIn(1)), with(runIn(0), runIn(1), runIn(1))
	return []Mutation{
		violates(TwoOpen, two(closedBeforeMove), "The holder is closed before the position is committed elsewhere"),
		violates(ItemTwice, two(closingReadBack), "A move starts over if another slot took the place of its closing slot"),
		violates(TwoOpen, two(closingNamesSlot), "A closing slot names a slot of the successor, so a promise is used once"),
		violates(TwoOpen, with(runIn(0), runIn(1), runIn(2))(successorFollowed), "A position that was promised to another sequence is taken only from there"),
		violates(CannotFinish, twoMovers(targetReadLast), "The mover reads its own tail after the holder's"),
		violates(CannotFinish, two(promiseSurvivesTombstone), "A tombstone does not use up a promise"),
		violates(CannotFinish, two(promiseRevocable), "A sequence with an unused promise can be closed"),
		violates(ItemTwice, two(promisePassedOn), "That closing slot hands over the promised commit, not the sequence's last"),
		violates(ItemMissing, two(finishedBeforeMove), "The commit that is handed over is finished before the move commits"),
		violates(TwoOpen, two(moveCompetes), "A move that loses its slot starts over"),
		violates(ItemTwice, with(runIn(0), moveJob{moveSkip, 0})(skipCompetes), "So does a move within a sequence"),
		violates(ItemTwice, with(moveJob{moveReleased, 0}, runIn(1))(releasedStops), "641c604 stops at a closing slot"),
	}
}
