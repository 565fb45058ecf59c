// Package request describes the export that a command asks for: its plan, source and tables, and
// how it compares with earlier runs. It reads no destination.
//
// Start reading at [New], which checks a plan and opens its source as a [Request]. compare.go and
// users.go decide whether an earlier run counts as the same export.
//
// [Tables] holds the tables of a new run. In a job of many tables, each [Table] is called a member
// and has its own plan and sinks. Every commit passes a plan.TableRecord for each member on to the
// next commit, even if the table is postponed (left out after a failure, see postponed.go) or
// frozen (gone from the source, see vanished.go). When a table fails, [Tables.Replan] returns the
// [Exceptions] with which the command tries again.
package request
