package mysql

import (
	"cmp"
	"context"
	"crypto/sha256"
	"database/sql"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// search implements features.Search: it finds a mirror's rows by the values of some columns. Change
// capture uses it to find the child rows of a cascade that the source's log omits.
type search struct {
	store        *store
	by, columns  []*column // the columns to search by, and the columns to return
	missingIndex string    // the statement that creates an index on by, or "" if there is one
}

// Search implements features.JointMirror. It prepares a search, and fails if the table's columns would
// not find or return the source's values faithfully.
func (m mirrorSink) Search(ctx context.Context, q features.Query) (features.Search, error) {
	t := m.store
	all, err := t.columns(ctx)
	if err != nil {
		return nil, err
	}

	// If the source's collation treats different strings as equal (Loose), only the same collation
	// finds them all.
	finds := func(c *column, wanted stage.QueryColumn) bool {
		return c.returns(wanted) && (!wanted.Loose || c.collation == wanted.Collation)
	}
	name := func(c *column) string { return c.name }
	by, byErr := upsert.MatchQuery(t.name, all, name, q.By, finds)
	columns, err := upsert.MatchQuery(t.name, all, name, q.Columns, (*column).returns)
	if err = cmp.Or(byErr, err); err != nil {
		return nil, err
	}

	s := &search{store: t, by: by, columns: columns}
	return s, s.findIndex(ctx)
}

// returns reports whether reading the column gives back the source column's values as they were
// written.
func (c *column) returns(source stage.QueryColumn) bool {
	switch {
	case c.generated:
		return false
	case source.Kind == columnar.TimestampTZ:
		return c.kind == columnar.Timestamp && c.zone == nil
	case c.kind == columnar.UUID:
		return source.Kind == columnar.String && source.Collation == ""
	}
	return source.IsStoredAs(c.kind)
}

// findIndex looks for an index that begins with the columns to search by. If there is none, it sets
// s.missingIndex.
func (s *search) findIndex(ctx context.Context) error {
	t := s.store
	type indexPart struct{ IndexName, ColumnName string }
	parts, err := dbconn.Collect[indexPart](t.queryCatalog(ctx, catalogQuery{
		view:   "statistics",
		output: "index_name, column_name",
		rest:   "AND index_type = 'BTREE' ORDER BY seq_in_index",
	}))
	if err != nil {
		return err
	}

	indexes := map[string][]string{}
	for _, part := range parts {
		indexes[part.IndexName] = append(indexes[part.IndexName], part.ColumnName)
	}
	var names []string
	for _, c := range s.by {
		names = append(names, c.name)
	}

	for _, columns := range indexes {
		if upsert.Leads(columns, names) {
			return nil
		}
	}

	// The index is named after a digest of its columns.
	list := columnList(s.by)
	s.missingIndex = fmt.Sprintf("CREATE INDEX %s%.8x ON %s (%s)", upsert.SearchIndexPrefix, sha256.Sum256([]byte(list)), t.name, list)
	return nil
}

// MissingIndex returns the statement without which each Find reads the whole table, or "".
func (s *search) MissingIndex() string { return s.missingIndex }

// AddIndex runs the statement that MissingIndex returns.
func (s *search) AddIndex(ctx context.Context) error {
	t := s.store
	err := t.whileAltering(ctx, func(conn *sql.Conn) error { return t.execAlter(ctx, conn, []string{s.missingIndex}) })
	if err == nil {
		s.missingIndex = ""
	}
	return upsert.UnsearchableIfRefused(err)
}

// Find visits the rows in which every column s.by[i] has one of values[i]. A row is valid only
// during its visit.
func (s *search) Find(ctx context.Context, values [][][]byte, visit func([][]byte) error) error {
	var args []any
	conditions := upsert.Join(s.by, " AND ", func(i int, c *column) string {
		for _, value := range values[i] {
			args = append(args, c.argument(value))
		}
		return quoteName(c.name) + " IN (" + repeat(c.operand(), ",", len(values[i])) + ")"
	})

	return s.store.runSearch(ctx, "SELECT "+outputList(s.columns)+" FROM "+s.store.name+" WHERE "+conditions, args, visit)
}

// runSearch visits the rows of a query. Its errors are those of a features.Search.
func (s *store) runSearch(ctx context.Context, query string, args []any, visit func([][]byte) error) error {
	defer s.supervise(ctx)()
	rows, err := s.db.QueryContext(ctx, query, args...)
	switch {
	case s.IsBusy(err):
		return fmt.Errorf("%w: %w", stage.ErrBusy, err)
	case err != nil:
		return upsert.UnsearchableIfRefused(dbconn.Refuse(err))
	}
	return visitRows(rows, visit)
}

// searchIndex matches, in the output of SHOW CREATE TABLE, an index that AddIndex has created.
var searchIndex = regexp.MustCompile("(?m)^  KEY (`" + upsert.SearchIndexPrefix + "\\w+`) (.*)")

// dropIndexes returns the clauses that drop the job's own indexes, which match a pattern, on any of
// the quoted columns, whose new types may not suit an index. The job adds again those that it still
// needs. created is the output of SHOW CREATE TABLE.
func dropIndexes(pattern *regexp.Regexp, created string, columns []string) (clauses []string) {
	for _, index := range pattern.FindAllStringSubmatch(created, -1) {
		name, list := index[1], index[2]
		if slices.ContainsFunc(columns, func(column string) bool { return strings.Contains(list, column) }) {
			clauses = append(clauses, "DROP INDEX "+name)
		}
	}
	return clauses
}
