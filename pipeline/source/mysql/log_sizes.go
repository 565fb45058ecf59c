package mysql

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// The server's statistics cannot bound a step. A table that was just loaded reports one page, MySQL
// caches that for a day, and compressed rows are far larger than their pages. So the server adds up the
// lengths of the rows that a step is going to read. The totals are user variables because a query can
// then stop at a limit, whereas a window function would first read all rows. They decide only how much
// a step reads, so an error in them cannot lose a row.

const (
	resetTotals  = "SET @clinkctl_rows = 0, @clinkctl_bytes = 0"
	selectTotals = "SELECT @clinkctl_rows AS row_count, @clinkctl_bytes AS bytes"
)

// totals is the number and the size of some rows.
type totals struct{ RowCount, Bytes int64 }

// rowSize returns the SQL for about how many bytes a row of the table adds to a step.
func rowSize(t *changerows.Captured) string {
	const perRow, perValue = 32, 8

	fixed := perRow
	var lengths []string
	for _, f := range t.Fields {
		if !t.Needs.Reads(f.Name) {
			continue
		}
		fixed += perValue
		if f.Type.Kind.Spans() {
			lengths = append(lengths, "COALESCE(OCTET_LENGTH("+sqldb.MySQL.Quote(f.Name)+"), 0)")
		}
	}
	return sumOf(append(lengths, fmt.Sprint(fixed)))
}

// sumOf returns the SQL for a sum. A chain of a thousand additions would overflow the server's stack.
func sumOf(terms []string) string {
	if len(terms) <= 8 {
		return strings.Join(terms, " + ")
	}
	half := len(terms) / 2
	return "(" + sumOf(terms[:half]) + ") + (" + sumOf(terms[half:]) + ")"
}

// reachesTotal returns a SQL condition that adds each row to the totals, and holds once they have the
// given bytes.
func reachesTotal(t *changerows.Captured, bytes int64) string {
	// MariaDB would evaluate a separate condition for the count only once, since it has no column.
	const condition = "(@clinkctl_bytes := @clinkctl_bytes + %s) >= %d + 0 * (@clinkctl_rows := @clinkctl_rows + 1)"
	return fmt.Sprintf(condition, rowSize(t), bytes)
}

// tableSize is what a command knows about the size of a table.
type tableSize struct {
	bytes      int64
	isMeasured bool // all of its rows were added up
}

// sizeCopies sets the Bytes of copies that have not begun. For a copy in steps, it measures the tables
// that seem to fit a step, the smallest first, until it has enough for one.
func (b *batch) sizeCopies(ctx context.Context, copies []*changerows.Copy) error {
	if err := b.estimateSizes(ctx, copies); err != nil {
		return err
	}

	r := b.request
	for {
		var doubtful []*changerows.Copy
		var measured int64
		for _, c := range copies {
			size := b.log.sizes[c.Table.Table.Ref]
			c.Bytes = size.bytes

			// A table that the command copies repeatedly must not keep the others from being measured.
			seemsSmall := size.bytes <= r.StepBytes && r.Copies.Begun[c.Table.Table.Ref] == 0
			c.Unmeasured = r.Copies.InSteps && !r.DryRun && seemsSmall && !size.isMeasured
			if c.Unmeasured {
				doubtful = append(doubtful, c)
			} else if seemsSmall {
				measured += size.bytes
			}
		}
		if len(doubtful) == 0 || measured > r.StepBytes {
			return nil
		}

		slices.SortStableFunc(doubtful, func(a, b *changerows.Copy) int { return cmp.Compare(a.Bytes, b.Bytes) })
		if err := b.measureSizes(ctx, doubtful); err != nil {
			return err
		}
	}
}

// estimateSizes adds the tables that b.log.sizes lacks. It multiplies the size of their first rows by
// the optimizer's number of rows, which is more recent than that of information_schema.
func (b *batch) estimateSizes(ctx context.Context, copies []*changerows.Copy) error {
	const sampledRows = 32

	unknown := slices.DeleteFunc(slices.Clone(copies), func(c *changerows.Copy) bool {
		_, known := b.log.sizes[c.Table.Table.Ref]
		return known
	})
	ask := func(t *changerows.Captured) []string {
		sample := sqldb.Relation{Query: fmt.Sprintf("%s LIMIT %d", t.Relation.Select(rowSize(t)+" AS bytes"), sampledRows)}
		return []string{sample.Select("COUNT(*) AS row_count", "COALESCE(SUM(bytes), 0) AS bytes"), explainRead(t.Relation)}
	}

	return b.askAbout(ctx, b.log.control.Conn, unknown, ask, func(c *changerows.Copy, replies []reply) error {
		sample, err := dbconn.CollectOne[totals](replies[0].rows, nil)
		if err != nil {
			return err
		}
		rows, err := plannedRows(replies[1].rows, nil)
		if err != nil {
			return err
		}

		size := tableSize{bytes: sample.Bytes, isMeasured: sample.RowCount < sampledRows}
		if !size.isMeasured {
			size.bytes = max(sample.Bytes, sample.Bytes/sampledRows*rows, c.Table.Table.Bytes)
		}
		b.log.sizes[c.Table.Table.Ref] = size
		return nil
	})
}

// measureSizes adds up the rows of some tables in order, and updates b.log.sizes. It stops after a
// step's worth, so it finds at least that the first table exceeds a step, or else its size.
func (b *batch) measureSizes(ctx context.Context, copies []*changerows.Copy) error {
	// Each statement locks only its own table, but may take long enough to hold up a migration.
	if err := b.Exec(ctx, resetTotals+", SESSION autocommit = 1"); err != nil {
		return err
	}
	if b.postpones {
		if err := b.limitLockWait(ctx); err != nil {
			return err
		}
	}
	var relations []sqldb.Relation
	for _, c := range copies {
		relations = append(relations, c.Table.Relation)
	}
	if err := b.hold(ctx, relations); err != nil {
		return err
	}
	defer b.locks.end()

	limit := b.request.StepBytes + 1
	ask := func(t *changerows.Captured) []string {
		return []string{t.Relation.Where(reachesTotal(t, limit)).Select("1") + " LIMIT 1", selectTotals}
	}

	var before totals
	return b.askAbout(ctx, b.Conn, copies, ask, func(c *changerows.Copy, replies []reply) error {
		after, err := dbconn.CollectOne[totals](replies[1].rows, nil)
		if err != nil {
			return err
		}

		size := tableSize{bytes: after.Bytes - before.Bytes, isMeasured: after.Bytes < limit}
		if !size.isMeasured {
			size.bytes = max(size.bytes, c.Bytes)
		}
		b.log.sizes[c.Table.Table.Ref] = size
		before = after
		return nil
	})
}
