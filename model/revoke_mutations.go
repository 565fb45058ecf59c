package main

type revokeRule uint16

const (
	readBeforeStopping revokeRule = 1 << iota

	noteBeforeFence
	writesOverrideNote
	artifactsFenced
	revokedReceiptInserted
	rollbackRepeated
	readAfterFence
	allFencedIsNoLoss

	steppedTablesFirst
	readAfterSuspension
	suspensionMadeFinal
	firstRetractedUnwritten
	everyTableRetracted
	retractionResumed
	stagedDataDeleted
)

func revokeMutations() []Mutation {
	atomic := func(rule revokeRule) Size { return revokeModel{procs: 2, atomic: 2, without: rule}.size() }
	stepped := func(rule revokeRule) Size { return revokeModel{procs: 2, stepped: 2, without: rule}.size() }
	mixed := func(procs int, rule revokeRule) Size {
		return revokeModel{procs: procs, stepped: 1, atomic: 1, without: rule}.size()
	}

	return []Mutation{
		violates(FencedWithoutRace, atomic(readBeforeStopping), "Every table is read before anything is fenced"),
		violates(FencedWithoutRace, atomic(noteBeforeFence), "The note precedes the first fence"),
		violates(CannotFinish, atomic(writesOverrideNote), "A process that finds writes publishes despite the note"),
		violates(WriteAfterTombstone, atomic(artifactsFenced), "Every artifact is fenced before the tombstone"),
		violates(WriteAfterTombstone, atomic(revokedReceiptInserted), "A fence inserts a revoked receipt after its rollback"),
		violates(CannotFinish, atomic(rollbackRepeated), "A fence whose insert is blocked repeats its rollback"),
		violates(WritesLoseMark, atomic(readAfterFence), "The artifacts are read again after the fence"),
		violates(WrongOutcome, atomic(allFencedIsNoLoss), "A publisher that finds every artifact revoked takes the run back"),

		violates(WritesLoseMark, mixed(2, steppedTablesFirst), "Stepped tables are completed before any atomic table is written"),
		guardedBy("the read after the suspension", stepped(readBeforeStopping), "Every table is read before anything is suspended"),
		violates(WritesLoseMark, stepped(readAfterSuspension), "The tables are read again after the suspension"),
		violates(WriteAfterTombstone, stepped(suspensionMadeFinal), "A suspension is made final before the tombstone"),
		violates(WritesLoseMark, mixed(3, firstRetractedUnwritten), "The first table is retracted only if its receipt still shows no writes"),
		violates(WriteAfterTombstone, stepped(everyTableRetracted), "The other stepped tables are retracted too"),
		violates(CannotFinish, stepped(retractionResumed), "A process that finds a retracted receipt finishes the retraction"),
		violates(TransactionLeft, mixed(2, stagedDataDeleted), "The staged data is deleted before the tombstone"),
	}
}
