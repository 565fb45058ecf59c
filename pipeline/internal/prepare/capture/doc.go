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
// changerows.Cascades, with a features.Searcher.
//
// A destination has three separate capabilities. With Mirrors, changes apply by primary key and a copy
// replaces the rows. With WholeRows, it cannot keep a value that an update omits. A features.Mirror
// commits all tables in one transaction.
//
// freshness.go writes clinkctl_freshness outside that transaction. It publishes a window's time after
// the commit, and withdraws it before a commit that would make it false.
package capture
