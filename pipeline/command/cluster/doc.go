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
//
// # Tasks for files
//
// dispatch.go and placement.go have the limits. For example, 50 workers with 4 slots each get 250
// tasks at a time, and 1,000 GiB become 2,000 tasks of 512 MiB. If no worker has taken a task after
// two seconds, the coordinator runs it itself.
//
// Planning is shared too. The coordinator lists the source and infers the types. Tasks read the
// fingerprints, headers and Parquet footers of 256 files each. They also find the record boundaries
// of large text files, and the digests of an incremental job's new files. The coordinator does such
// a step itself if it would be only one task, if its task fails, or if the source is on SFTP.
//
// # Tasks for a snapshot
//
// A large table gets up to four ranges per subtask, each of at least 64 MiB on the server's disk.
// The coordinator keeps the tables whose ranges are under 1 MiB, views, foreign tables, and tables
// under a row-level security policy. It takes a range back, with a warning, if its task has used up
// its retries, or if the worker:
//
//   - cannot connect within 20 seconds;
//   - reaches another server;
//   - has another time zone, search path or output style in its session;
//   - waits 0.1 seconds for the table's lock, as behind an ALTER TABLE that itself waits for the
//     export.
//
// If the connection that holds the snapshot is lost, the run starts over, unless the coordinator
// has nothing left to read and all tasks have imported the snapshot.
//
// # Workers that fail
//
// A worker hands work back if it lacks a variable or an allowed resource, is too old, cannot use
// the state, or is denied by a server. It does not try the same export again for one lease. A
// coordinator is replaced up to 100 times, and waits five leases for a server that is unreachable
// before the run begins. A worker that wakes up after its run has ended can leave staged files,
// which gc removes together with old submissions and tasks.
//
// The scheduler chooses the worker for each call of AskWorker, so doctor asks up to 12 times, until
// every worker has answered.
//
// # Attached clients
//
// A client that repeats a running job and key attaches to its workflow. Once that has succeeded,
// the client submits its own request, which reports a changed source, exports an incremental job's
// newer rows, or overwrites the key. A detached client does not, nor does one whose job has no key
// and is not incremental.
package cluster
