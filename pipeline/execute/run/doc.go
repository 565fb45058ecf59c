// Package run drives a journaled run to completion. It has package task stage the rows, and package
// publish commit them. New and interrupted runs take the same steps.
//
// A [Runner] holds what the runs of a command share. An [Active] is one run that this process has
// locked, and an [Executor] decides where its rows are staged. Start reading at twoPhaseCommit in
// coordinator.go; most other files hold one of its steps, or the recovery from one kind of failure.
//
// If a run cannot simply be finished after its decision, package recovery chooses what to do, and
// recover.go carries that out.
//
// Between staging and the decision, checks.go evaluates the job's checks on the aggregates of all units.
//
// The code uses these terms:
//
//   - A stream is one table of a run, with its own source and sinks. In a run of many tables, each
//     table's sink is a member of a root, such as a database or a directory.
//   - A unit is one checkpoint of one subtask: source ranges and their files at every sink.
//   - An artifact is a staged file, or the rows staged for a table. A handle refers to an artifact.
//   - A note is a small named record at a destination.
//   - A mark is the commit record whose creation decides a run. It is created in a numbered slot,
//     which only one run can take. To fence a run is to fill its slot, so that it can never commit.
//   - A chain is an export with `commit: checkpoint`. It consists of consecutive runs, its links.
//   - A claim is a lock on a table, which lets one run at a time change existing rows.
//   - A spool is a file of staged rows, on a local disk or in shared staging.
//   - A receipt is a table's record of how much of a run it has received.
//
// # Steps of a run
//
// Every step is idempotent, so a process can die at any point. Package publish has the rules of
// steps 3 to 7, and package runstate the journal's records.
//
//  1. Acquire. Under the job's lock, lock an existing run, or journal begun for a new one. Nothing
//     is staged before that record is durable.
//  2. Stage. Subtasks write invisible files. A unit is journaled once it is durable at every sink.
//  3. Check. Before reading and again before deciding, inspect every staged file. A unit with a
//     missing file is dropped and read again. A published file or manifest proves a commit that the
//     journal has lost. A file that the journal lacks is exit 4.
//  4. Decide. The units must cover every split of the source exactly once. With a key, creating the
//     mark is the commit point. Then decided is journaled.
//  5. Publish. Publish and inspect each file. Only evidence from the destination makes it finished.
//  6. Write manifests. Each is journaled, and then created without replacing anything. The success
//     marker follows. Last, a run with a mark writes a done note in each directory.
//  7. End. Delete staged leftovers, and journal ended.
//
// The rejects directory is one more sink, the last, so rejected records commit with their unit.
// max_rejects counts the journaled units and the current ones.
//
// # After a crash
//
// A resumed run truncates a torn journal line and keeps the journaled units. It deletes the files
// of any other unit, and reads its ranges again. It rereads a journaled unit's ranges, for
// comparison, only if the source's metadata has changed. After the mark, it needs no source. A run
// of a database snapshot or a pipe commits if it is fully staged, and is otherwise aborted.
//
// A run with sampled types or key ranges also saves the plan as it was requested; see package
// savedrequest. If the run must be replaced, resume begins the new one from that plan.
//
// With a key, a lost or outdated journal is restored from the mark. Without a key, a lost run is
// unknown. An outdated journal's commit is then inferred from the published output if its units
// cover the source. Otherwise the run exits 4, and needs abandon --damaged.
//
// A file that is gone after the decision is encoded again from its unit's ranges, and is used only
// if it provably has the same rows (checkSameRows in rebuild.go). Its bytes may differ. That happens
// automatically if the destination proves that the file was never published, as a table without a
// receipt does. A file that is merely absent may have been consumed, so it needs resume --rebuild.
//
// # Chains
//
// Each link stages at most one unit per subtask, and records the ranges that were committed before
// it. Its successor's journal is created before it ends, so an incomplete export always has an
// incomplete run. abandon closes the chain with a tombstone. Every link stores the list of source
// files, so an export of very many files needs large checkpoints.
package run
