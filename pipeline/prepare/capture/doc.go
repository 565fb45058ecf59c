// Package capture tracks the position of a change capture job in its source's log of changes.
//
// A command commits one window after another until it has reached the moment at which it began. It
// acknowledges each window to the source once every sink has it. model/README.md has the rules.
//
// Start reading at Tracker.Advance and Tracker.Committed in capture.go. copies.go decides which
// tables must be copied again, steps.go follows the copies that take several runs, and owners.go
// decides which job a mirror belongs to.
//
// The package uses these terms:
//
//   - A window is the part of the log between two positions. One run exports one window.
//   - A copy exports all rows of a table. A table has diverged if it needs a new copy, because the
//     log cannot bring its destinations up to date.
//   - A mirror is a destination table to which changes are applied by primary key, and whose rows a
//     copy replaces.
//   - A subscription is what the server stores for the job, such as PostgreSQL's replication slot
//     and publication.
//   - A Ref is the name by which the source identifies a table.
//
// # Mirrors
//
// A source reports a table as diverged, and this package copies it again or stops. gaps.go copies all
// tables after the server has discarded its log. protect.go repairs the subscription before anything
// else happens, so that the application can write. search.go looks up the rows of a mirror for
// changerows.Cascades, with a features.JointMirror.
//
// A destination has three separate capabilities. With Mirrors, changes apply by primary key and a copy
// replaces the rows. With WholeRows, it cannot keep a value that an update omits. A features.JointMirror
// commits all tables in one transaction.
//
// freshness.go writes clinkctl_freshness outside that transaction. It publishes a window's time after
// the commit, and withdraws it before a commit that would make it false.
//
// The rows of clinkctl_freshness can therefore be behind the mirrors until the next run. The job
// never deletes one, and writes its rows again if someone else has. A failed write is a warning,
// unless it had to withdraw a time. The table is not created in a PostgreSQL database whose
// publication would include it, because a subscriber that lacks the table would stop.
//
// # Keys
//
// A mirror's key is the first of these whose columns the job exports and whose types the
// destinations accept: the primary key, PostgreSQL's replica identity index, and another unique
// index on NOT NULL columns. Of those indexes, MySQL offers the first by name that has no prefix
// and no invisible column. PostgreSQL offers the oldest that is neither partial nor deferrable and
// has no expression or generated column, and later runs keep that choice.
//
// # Failures during a copy in steps
//
// A postponed table must be copied from the start, so an unfinished copy is not postponed if that
// can be avoided. A slice that cannot be read or loaded pauses the copy, while the table's changes
// go on. A lock or a snapshot that cannot be taken fails the command. Only changes that cannot be
// applied, or a divergence, make the copy start over.
//
// # Committing a window
//
// A run's plan stores the log position, the catalog's description of each table, and a witness,
// which shows that the server has not been restored since.
//
// In PostgreSQL, a command holds an advisory lock at the source. It writes a marker to the log, and
// reads up to that or to the end of a step. A run that copies tables reads them in a new
// replication slot's snapshot, and the other tables' changes exactly up to it. That slot is
// temporary unless the job has none. The witness is the position and time of the last commit that
// the run has seen. The slot is acknowledged only up to it, so the next command must receive that
// commit again.
//
// MySQL stores nothing for the job. Its witness is the server's identity and the time at which it
// started the position's file. A window ends where the log ended, or at the snapshot of a copy.
//
// A run's mirrors in one database are applied in one transaction, with a receipt for each. It
// starts before the decision, and is replayed from the spools if it is lost. Declaring a spool lost
// writes its receipt, so no replay can apply any of the run, and its tables must be copied before
// the job continues. A job with only mirrors settles a lost spool itself; see package recovery.
package capture
