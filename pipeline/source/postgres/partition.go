package postgres

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"sort"
	"strings"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// storage lists the table $1 and its descendants, except partitioned tables, which store no rows.
// Each has its OID, its size in pages, its size in bytes including TOAST, and whether a range of
// its pages can be scanned, which needs a heap table and PostgreSQL 14.
const storage = `WITH RECURSIVE tree(oid) AS (
		SELECT $1::regclass::oid UNION SELECT inhrelid FROM pg_catalog.pg_inherits JOIN tree ON inhparent = tree.oid)
	SELECT c.oid, pg_relation_size(c.oid) / current_setting('block_size')::int AS pages,
		pg_relation_size(c.oid) + coalesce(pg_relation_size(nullif(c.reltoastrelid, 0)), 0) AS bytes,
		a.amname = 'heap' AND current_setting('server_version_num')::int >= 140000 AS divisible
	FROM tree JOIN pg_catalog.pg_class c USING (oid) LEFT JOIN pg_catalog.pg_am a ON a.oid = c.relam
	WHERE c.relkind <> 'p'`

// Partition implements sqldb.Database. It divides a relation into at most n parts. If there are
// several, it exports the snapshot, so that other connections can read them.
func (db *database) Partition(ctx context.Context, r sqldb.Relation, n int) ([]sqldb.Part, error) {
	if n == 1 {
		return db.undivided(ctx, r)
	}

	parts, err := db.divide(ctx, r, n)
	if err == nil && len(parts) > 1 {
		err = db.exportSnapshot(ctx)
	}
	return parts, err
}

// EstimateBytes implements sqldb.Sizer.
func (db *database) EstimateBytes(ctx context.Context, r sqldb.Relation) (int64, error) {
	whole, err := db.divide(ctx, r, 1)
	if err != nil {
		return 0, err
	}
	return whole[0].Rows * whole[0].RowBytes, nil
}

// exportSnapshot lets other connections join the snapshot, and stores its quoted name in
// db.snapshot.
func (db *database) exportSnapshot(ctx context.Context) error {
	exported, err := db.Query(ctx, "SELECT quote_literal(pg_export_snapshot())")
	if err == nil {
		db.snapshot = exported.Value()
	}
	return err
}

// undivided returns the whole relation as one part. It estimates only the number of rows, because
// their size does not matter when one connection does all the reading.
func (db *database) undivided(ctx context.Context, r sqldb.Relation) ([]sqldb.Part, error) {
	whole, err := db.estimate(ctx, r)
	return []sqldb.Part{whole}, err
}

// divide divides a table into at most n ranges of pages. It returns one part for a query, and for a
// table that cannot be divided.
//
// A partitioned table is read through its parent, whose privileges and row security apply, so each
// part takes the same pages of every partition.
func (db *database) divide(ctx context.Context, r sqldb.Relation, n int) ([]sqldb.Part, error) {
	whole, err := db.estimate(ctx, r)
	if err != nil || r.Table == "" {
		return []sqldb.Part{whole}, err
	}

	type storedTable struct {
		OID          string
		Pages, Bytes int64
		Divisible    bool
	}
	tables, err := dbconn.Collect[storedTable](db.Query(ctx, storage, r.Table))
	if err != nil {
		return nil, err
	}

	var bytes int64
	for _, t := range tables {
		bytes += t.Bytes
	}
	whole.RowBytes, err = db.rowBytes(ctx, r, whole, bytes)
	if err != nil || n == 1 {
		return []sqldb.Part{whole}, err
	}

	var oids []string
	var pages []int64
	for _, t := range tables {
		if !t.Divisible {
			return []sqldb.Part{whole}, nil
		}
		oids = append(oids, t.OID)
		pages = append(pages, t.Pages)
	}
	cuts := boundaries(pages, n)

	// The parts filter on system columns, which need the privilege on the whole table, and their
	// connections need an exported snapshot.
	granted, err := db.Query(ctx, `SELECT 1 WHERE has_table_privilege($1::text, 'SELECT')
		AND has_function_privilege('pg_catalog.pg_export_snapshot()', 'EXECUTE')`, r.Table)
	if err != nil || granted.Empty() || len(cuts) == 0 {
		return []sqldb.Part{whole}, err
	}

	parts := make([]sqldb.Part, len(cuts)+1)
	for i := range parts {
		// Name the partitions, because a partition that is attached later would otherwise be
		// visible only to the parts that start later.
		where := inLeaves(oids)
		if i > 0 {
			where += fmt.Sprintf(" AND ctid >= '(%d,0)'", cuts[i-1])
		}
		if i < len(cuts) {
			where += fmt.Sprintf(" AND ctid < '(%d,0)'", cuts[i])
		}
		parts[i] = sqldb.Part{Where: where, Rows: whole.Rows/int64(len(parts)) + 1, RowBytes: whole.RowBytes}
	}
	return parts, nil
}

// rowBytes returns the average size of a row in r's table, whose total size is bytes. selected is
// the estimate for r. If r has a filter, the rows of the whole table need a second estimate.
func (db *database) rowBytes(ctx context.Context, r sqldb.Relation, selected sqldb.Part, bytes int64) (_ int64, err error) {
	all := selected
	if r.Filter != "" {
		all, err = db.estimate(ctx, sqldb.Relation{Table: r.Table, Only: r.Only})
	}
	return bytes / max(1, all.Rows), err
}

// arrayOf returns the text of a SQL array of numbers, such as {1,2,3}.
func arrayOf(numbers []string) string { return "{" + strings.Join(numbers, ",") + "}" }

// boundaries returns increasing page numbers that divide some tables into at most n parts of
// similar size. pages has the size of each table, and a part takes the same range of every table.
func boundaries(pages []int64, n int) (cuts []int) {
	if len(pages) == 0 {
		return nil
	}

	// below counts the pages, in all tables, that come before a page number.
	below := func(page int) (sum int64) {
		for _, size := range pages {
			sum += min(size, int64(page))
		}
		return sum
	}

	// Cut number i is the first page number that has i/n of all pages below it.
	end := int(slices.Max(pages))
	total := below(end)
	for i := 1; i < n; i++ {
		cut := sort.Search(end, func(page int) bool { return below(page)*int64(n) >= total*int64(i) })
		if cut < end {
			cuts = append(cuts, cut)
		}
	}
	return slices.Compact(cuts)
}

// plannedRows matches the estimated number of rows in a line of EXPLAIN.
var plannedRows = regexp.MustCompile(`rows=(\d+) width=\d+\)$`)

// estimate returns a part for the whole relation, with the planner's estimate of its rows.
func (db *database) estimate(ctx context.Context, r sqldb.Relation) (part sqldb.Part, err error) {
	lines, err := db.Query(ctx, "EXPLAIN "+r.Select(), r.Args...)
	if !lines.Empty() {
		if m := plannedRows.FindStringSubmatch(lines.Value()); m != nil {
			part.Rows = dbconn.Integer(m[1])
		}
	}
	return part, err
}
