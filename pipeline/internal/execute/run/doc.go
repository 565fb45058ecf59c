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
// docs/internals/protocol.md specifies the protocol.
package run
