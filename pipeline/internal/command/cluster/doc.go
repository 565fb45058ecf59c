// Package cluster runs an export on several machines that share a state in an object store.
//
// A client stores its request in the state as a [Submission], and passes the ID to a scheduler such
// as Temporal. One worker becomes the submission's coordinator: it runs the export under the
// ordinary lease, as a local command would. It hands only the scanning of source files and the
// staging of rows to other workers, as tasks. A task stores each of its checkpoints (units) in the
// state, and the coordinator copies them to the run's journal.
//
// The scheduler may execute the coordinator and each task any number of times, even concurrently.
// The journal and the commit record decide the outcome, as they do for a local run.
//
// Start reading at [Node.Submit] for the client, [Node.Coordinate] for the coordinator and
// [Node.RunTask] for a worker. dispatch.go divides files into tasks, and snapshot.go divides a
// database snapshot. [SubmissionsDir] and [TasksDir] list the files that the processes exchange.
package cluster
