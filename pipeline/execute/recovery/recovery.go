// Package recovery chooses what happens to a run that has decided to commit, but is not simply
// finished. It does no I/O: package run collects the [Facts], calls [Next] and takes the step.
//
// What a table has of a run is final only once the run is fenced there, so that no process can apply
// more of it. Next therefore first asks for a fence, and is called again with the [Evidence] that was
// read after it. No other step is followed by another.
//
// The recoveries are:
//
//   - A table has rejected a row. The run is suspended: nothing more of it is applied, and it releases
//     its claims on tables. If it has written nothing, it is retracted, which takes back its commit.
//   - A cursor's run has lost its spool, the file of its staged rows. Upserts can be applied twice, so
//     the run is retracted, and the next one reads its range again.
//   - A mirror's run has lost its spool. The source's log is acknowledged only after a run has ended,
//     so the run is retracted. If that is impossible, its tables are copied again.
//   - A server refuses to commit a transaction because of its size. No replay can succeed, so a
//     mirror's run is retracted.
//   - The run is unwanted, because it was abandoned or its command was corrected. It is retracted if its
//     tables prove that they have none of its writes.
//
// A retraction makes the receipt of an incomplete table final, stores which rows were applied,
// deletes the staged data, and replaces the commit record by a tombstone. A run cannot be retracted
// once another kind of sink has any of its data, or if its commit record is in a directory. A
// suspended run that has written rows is retracted only by a command that repeats it with another
// source or job.
//
// To fence a mirror's run, each table without a receipt gets one that forbids applying the run.
// That waits for any open transaction of the run, so the receipts are then final:
//
//   - If all tables have applied the run, it ends normally.
//   - If none has, its commit record is replaced by a tombstone with unapplied set. That flag keeps
//     the copy of the commit at a second destination from passing for evidence that the first was
//     restored.
//   - If only some destinations have, the rest is declared lost, and the next run copies those
//     tables. So it is for a run with --resync, whose commit record alone records that request and
//     any new replication slot.
//
// An unwanted run is read, fenced and read again; see take_back.go in package run. If another
// process publishes it at the same time, each table ends up either written or revoked. The commit
// record then stays, and the revoked artifacts are reported as lost.
package recovery

// Facts describes a decided run that is unwanted, or whose publication has failed.
type Facts struct {
	Unwanted   bool
	Unprovable bool // a destination cannot prove that it has none of an unwanted run's writes
	Written    bool // a table showed such writes before any fence
	OnlyCopy   bool // its staged rows exist nowhere else, and no operator has given them up

	// What has gone wrong. Several can hold at once.
	LostUpserts  bool // a table that is written in steps has lost a spool
	LostChanges  bool // a spool is lost, and every unfinished table is a mirror that still exists
	RefusedByAll bool // every table has refused to commit the run's transaction
	Rejected     bool // a table has rejected the run
	OtherRows    bool // that is because the run would repeat what a retracted one has done
	StuckAgain   bool // the run was suspended before, and needs an operator again

	// What the job allows.
	Converges   bool // reading again from the previous position gives every destination the right rows
	OnlyMirrors bool // the source's log still has the changes, and no destination would show them twice
	Resyncs     bool // the run has --resync, of which its commit is the only record

	Evidence *Evidence // nil until the run is fenced
}

// Evidence is what the destinations show after a fence.
type Evidence struct {
	Fenced       bool // the fence holds
	Elsewhere    bool // another process is applying the run, or has applied what was thought lost
	Retractable  bool // the commit record can be replaced, and no destination rules that out
	Untouched    bool // no table has any of the export's writes
	SourceIntact bool // the source is still as the run read it
}

// Step is what to do with the run.
type Step string

// The first four steps yield Evidence.
const (
	FenceTable    Step = "stop the run at the table that has lost its spool"
	FenceMirrors  Step = "stop the run at its mirrors"
	SuspendTables Step = "suspend the run at all its tables"
	FenceAll      Step = "stop the unwanted run at all its tables"

	Keep            Step = "let the unwanted run's decision stand"
	AskOperator     Step = "let the operator choose between the unwanted run and its rows"
	RetractUnwanted Step = "take the unwanted run back"
	Finish          Step = "finish the run"
	AwaitOwner      Step = "leave the run to the process that has its spool"
	RetractLost     Step = "take the run back, so that its range is read again"
	RetractMirrors  Step = "take the run back, so that its changes are read again"
	RetractRejected Step = "take the run back, and report the rejected row"
	DeclareLost     Step = "give up the run's remaining rows, so that its tables are copied"
	StaySuspended   Step = "report how to continue the suspended run"
	Report          Step = "report the failure"
)

// Next chooses the next step. It is a pure function.
//
// The order of the cases matters. A lost spool comes before a rejection, because repairing the table
// would not let the run continue.
func Next(f Facts) Step {
	switch {
	case f.Unwanted:
		return forUnwanted(f)
	case f.LostUpserts && f.Converges:
		return afterLostUpserts(f.Evidence)
	case f.LostChanges && f.OnlyMirrors:
		return afterUnappliedChanges(f)
	case f.RefusedByAll && f.OnlyMirrors && !f.Resyncs:
		return afterUnappliedChanges(f)
	case f.Rejected || f.StuckAgain:
		return afterRejection(f)
	}
	return Report
}

// forUnwanted fences only a run that can be expected to be taken back, because a fence may be final.
func forUnwanted(f Facts) Step {
	switch e := f.Evidence; {
	case f.Unprovable || f.Written || f.Resyncs:
		return Keep
	case f.OnlyCopy:
		return AskOperator
	case e == nil:
		return FenceAll
	case e.Fenced && e.Retractable && e.Untouched:
		return RetractUnwanted
	}
	return Keep
}

func afterLostUpserts(e *Evidence) Step {
	switch {
	case e == nil:
		return FenceTable
	case e.Elsewhere:
		return AwaitOwner
	case e.Fenced && e.Retractable:
		return RetractLost
	}
	return Report
}

// afterUnappliedChanges keeps the commit of a run with --resync. That run may have replaced the
// replication slot, so that the log no longer leads on from the previous position.
func afterUnappliedChanges(f Facts) Step {
	switch e := f.Evidence; {
	case e == nil:
		return FenceMirrors
	case e.Elsewhere:
		return Finish
	case e.Retractable && !f.Resyncs:
		return RetractMirrors
	}
	return DeclareLost
}

func afterRejection(f Facts) Step {
	switch e := f.Evidence; {
	case e == nil:
		return SuspendTables
	case f.OtherRows || !f.Rejected:
		return StaySuspended
	case !e.Fenced:
		return Report
	case e.Retractable && e.Untouched && e.SourceIntact:
		return RetractRejected
	}
	return StaySuspended
}
