// Package keyranges is the contract between the coordinator and the database sources that support
// source.consistency: range.
//
// Such a run reads each table in ranges of its primary key, each in a short snapshot of its own. A
// checkpoint consists of whole ranges, and journals its first and last boundary in
// runstate.Range.Digest. Any later process can therefore read exactly the keys that no checkpoint
// covers. A boundary is chosen when its range is read, so a huge table needs no pass beforehand.
//
// run/key_ranges.go ends the snapshot that has prepared the run, and stages the run in the same rounds as
// files. sqldb/key_reader.go presents each range as an indivisible group of blocks, so that checkpoints
// end only between ranges. A connector only describes its key, as a sqldb.Keyed.
//
// # Ranges
//
// A range holds at most about 64 MiB. A table is divided by the leading columns of its primary key,
// up to the first whose type cannot bound a range. With the key (tenant_id integer, score float8),
// all rows of a tenant are therefore in one range. The first snapshot, which describes all tables,
// cannot be resumed. The smallest tables are read first.
//
// A checkpoint has the keys above its first boundary, up to and including its last. A gap between
// checkpoints takes its bounds from its neighbours, so the checkpoints partition the keys even
// after one was dropped. Only the server compares keys. Each range's snapshot first checks the
// table's definition against the digest in the plan.
//
// # Changes between two ranges
//
// If a table that is not fully read is dropped, redefined or reloaded, the run is aborted and the
// export starts again. The fourth such restart fails the command. A new table waits for the next export.
//
// A reload shows as new storage of the table or of a partition, so a rebuild such as VACUUM FULL or
// OPTIMIZE TABLE is taken for one too. MySQL shows the storage only to a user with PROCESS. Without
// that, a swap is noticed if the two tables were created in different seconds, a TRUNCATE only like
// a DELETE, and a change of partitions not always. A DELETE of all rows is noticed if the table lacks
// every key that was read when the run reaches its end. See sqldb/key_reload.go.
package keyranges

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// Divider is a table in the snapshot that prepares a run.
type Divider interface {
	// Divide takes the place of Split. It is called once, after Bind.
	Divide(ctx context.Context) (Division, error)
}

// Division is how a run reads one table.
type Division struct {
	Key    []string         // the columns that bound its ranges; nil if the table is one range
	Splits []runstate.Split // the parts that can be read in parallel
	Layout json.RawMessage  // the connector's own, to be journaled as plan.Source.Layout
}

// Opener is the source of one table, which gives access to the other tables of its database too.
type Opener interface {
	// OpenRanges does not connect. The caller closes the result after all its readers.
	OpenRanges() Database
}

// Database reads ranges of tables. It has at most as many connections as readers were open at once.
type Database interface {
	// Table returns the source for a table's journaled plan, without connecting. It reads the
	// gaps between the staged ranges.
	Table(p plan.Plan, staged []runstate.Range) (source.Source, error)
	io.Closer
}

// ErrRedefined means that a table's remaining ranges would not match those that are staged, so the
// run must start again. Journals store its text, and later commands search for it.
var ErrRedefined = errors.New("the table was altered, replaced or dropped during the export")

// ErrEmptied means that a table has lost all its rows during the run, and has not been loaded again. The
// run stays unfinished, because a new one would take the empty table for an ordinary result.
var ErrEmptied = errors.New("the table was emptied during the export, and has no rows yet")

// ReadError is any other failure to read a range. The run keeps its checkpoints.
type ReadError struct{ Err error }

func (e ReadError) Error() string { return e.Err.Error() }
func (e ReadError) Unwrap() error { return e.Err }

// Unsupported returns why a job cannot be read in ranges, or "" if it can. A row whose key changes
// during the run may be missed, so nothing may rely on the export's having every row.
func Unsupported(p plan.Plan) string {
	switch {
	case !p.Source.Capabilities().KeyRanges:
		return "needs a PostgreSQL, MySQL or MariaDB source"
	case p.Source.Query != "":
		return "needs a table, because a query has no primary key"
	case p.Incremental != nil:
		return "cannot serve an incremental job, which would never export a row that it has missed"
	}

	tables := []plan.Plan{p}
	if p.ManyTables() {
		tables = nil
		for _, rule := range p.Rules {
			tables = append(tables, p.WithRule(rule))
		}
	}

	for _, table := range tables {
		if slices.ContainsFunc(table.Sinks, needsSnapshot) {
			return "serves only files and appends to Iceberg, because it can miss a row whose key changes"
		}
		if slices.ContainsFunc(slices.Concat(table.Columns, table.Selected, table.Types), numbersRows) || table.Uses(plan.VarRow) {
			return "cannot number the rows for {row}"
		}
	}
	return ""
}

// needsSnapshot reports whether a sink does anything but add the files of each checkpoint.
func needsSnapshot(s plan.Sink) bool {
	if s.Records == nil {
		return false
	}
	return !s.Appends() || s.Records.SingleUnit || s.Records.Spools
}

func numbersRows(c runstate.Column) bool {
	return slices.Contains(plan.VariablesOf(c.Value), plan.VarRow)
}
