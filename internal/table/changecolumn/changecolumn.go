// Package changecolumn names the columns that change capture adds to every table, beside stage.RowKind.
package changecolumn

// The columns. Position and Sequence order the changes of all tables.
const (
	Position = "__commit_position" // int64: where the transaction commits in the source's log
	Sequence = "__sequence"        // int64: the row's number in its transaction, from 1, or one of the values below
	Time     = "__commit_time"     // timestamptz
	// Unchanged exists only if all sinks are SQL mirrors. It is NULL, or has the names of the columns whose
	// stored values an update keeps, each followed by a NUL byte.
	Unchanged = "__unchanged"
)

// The values of Sequence in a copy of a table.
const (
	BeforeCopy = -1 // the Truncate that precedes a repeated copy
	Copied     = 0
)

// Truncate is the row kind that removes all rows of a table. The table's own columns are NULL. If
// Unchanged is not, it has an encoded migration.Range, and the rows outside that range stay.
const Truncate = "truncate"

// Is reports whether a name is one of the columns.
func Is(name string) bool {
	return name == Position || name == Sequence || name == Time || name == Unchanged
}
