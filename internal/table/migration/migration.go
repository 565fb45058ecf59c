// Package migration describes the DDL of a source table that its SQL mirrors can repeat, so that the
// table needs no new copy: renamed columns, new columns with a constant default, and removed partitions.
//
// Unless stated otherwise, a value is text that columnar.Vector.Parse reads. An instant is a
// timestamp in UTC, and the only list is EmptyList.
//
// A migration passes through these steps. If one cannot handle it, the table is copied.
//
//  1. tablechange.ShortcutsOf decides which kinds the job allows.
//  2. The source proves what has happened, from PostgreSQL's catalog or MySQL's statements
//     (log_migrations.go and log_partitions.go).
//  3. changerows/migration.go exports the earlier changes with the present columns.
//  4. tablechange/migrate.go and schema/migrate.go check each mirror's columns, and have a
//     features.Migrator alter them before the run begins.
//  5. upsert/mirror_ranges.go deletes a partition's rows. The range travels as a truncate, so it is
//     committed and replayed like any other change.
//
// Nothing records that a mirror was altered. After an interruption, the mirror's origin.Stamp shows a
// rename, and a scan shows that a new column has its value.
//
// # What can be repeated
//
// Every shortcut needs a table that has a key and goes only to SQL mirrors, and a column that the
// job neither converts nor uses in a filter or expression.
//
// A new column from PostgreSQL needs a default that the server evaluates once for all rows, such as
// now(). The table is copied if the default is a bytea, a money value or an array with elements, if
// the type contains a composite type, if other tables inherit from the table, or if it was also
// rewritten or truncated.
//
// A new column from MySQL needs a default that is an integer, DECIMAL, DOUBLE, DATE or DATETIME, or
// a string or ENUM label in printable ASCII without a backslash or trailing space. The implicit 0
// or empty string of a NOT NULL column counts too. The table is copied after ADD COLUMN IF NOT
// EXISTS, and if the column is part of a key or of a foreign key that cascades.
//
// A rename needs a new name that no other column has or had, an old name that no other column has
// taken, and unchanged values. From MySQL, the column must not also be moved, modified or renamed
// again in the window, nor be at either end of a cascading foreign key. From PostgreSQL, the
// mirror's column is renamed where possible even if the table is copied, so that its views keep
// working.
//
// A removed partition needs a partition key of one column:
//
//   - In PostgreSQL, an integer, date or timestamp. A list partition may also have text, an enum, a
//     boolean or a uuid. A default or hash partition needs a copy, unless its whole parent is
//     removed.
//   - In MySQL, an integer, DATE or DATETIME. A range partition may also use TO_DAYS, YEAR or
//     UNIX_TIMESTAMP. A subpartition, an exchange, and a partition that was added or reorganized in
//     the window need a copy.
//
// Ranges of strings are excluded because the mirror may sort them differently. The table is also
// copied if the mirror's column has another kind of type, if it holds instants in a MySQL mirror
// with time_zone, if a foreign key refers to the mirror and is not deferrable without an action, or
// if a truncated partition is not listed by name in an administrator's publication.
package migration

import (
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
)

// EmptyList is the value of a list without elements.
const EmptyList = "[]"

// ParseValue returns a value in the package's form, given any text of it. An instant needs its offset.
// It returns "" and false for a value that not every mirror has.
func ParseValue(kind columnar.Kind, text string) (string, bool) {
	if kind.Spans() {
		return text, true
	}

	t := columnar.Type{Kind: kind}
	var v columnar.Vector
	v.Reset(t)
	if err := v.Parse(t, []byte(text)); err != nil {
		return "", false
	}
	return FormatValue(&v, t)
}

// FormatValue is ParseValue for the first value of a vector, whose type is neither a string nor nested.
func FormatValue(v *columnar.Vector, t columnar.Type) (string, bool) {
	if t.Kind == columnar.TimestampTZ {
		t.Kind = columnar.Timestamp
	}

	text, err := v.Append(nil, t, 0)
	if err != nil || strings.HasPrefix(string(text), "0000-") {
		return "", false
	}
	return string(text), true
}

// Shortcuts says which migrations a job repeats at a table's mirrors. With the zero value, every
// migration that changes rows needs a copy.
type Shortcuts struct {
	KeepsRows bool // the mirrors can delete the range of a partition, and need no copy for the edits below
	Defaults  bool // they gain a column together with its value
	Renames   bool // they rename a column, even in a run that copies the table
}

// Columns is what has happened to a table's columns between two positions. Positions store it.
type Columns struct {
	Renamed  map[string]string `json:"renamed,omitempty"`  // the present names, by former name
	Defaults map[string]string `json:"defaults,omitempty"` // what each new column holds in the earlier rows
}

// IsZero reports whether nothing has happened.
func (c Columns) IsZero() bool { return len(c.Renamed)+len(c.Defaults) == 0 }

// Rename records a renamed column.
func (c *Columns) Rename(former, present string) {
	if c.Renamed == nil {
		c.Renamed = map[string]string{}
	}
	c.Renamed[former] = present
}

// Add records a new column, and its value in the earlier rows.
func (c *Columns) Add(name, value string) {
	if c.Defaults == nil {
		c.Defaults = map[string]string{}
	}
	c.Defaults[name] = value
}

// HasDefault reports whether a column is new, and has a known value in the earlier rows.
func (c Columns) HasDefault(name string) bool {
	_, known := c.Defaults[name]
	return known
}

// PresentName returns the name that a column has now, given either of its names.
func (c Columns) PresentName(name string) string {
	if present, isRenamed := c.Renamed[name]; isRenamed {
		return present
	}
	return name
}

// FormerName returns the name that a column had before, given its present one.
func (c Columns) FormerName(name string) string {
	for former, present := range c.Renamed {
		if present == name {
			return former
		}
	}
	return name
}
