package mysql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/tabledef"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// Index implements features.DefinitionKeeper.
func (t tables) Index(ctx context.Context, at stage.Place, request features.Indexing) (created int, err error) {
	s, err := connect(ctx, t.shared, at)
	if err != nil {
		return 0, err
	}
	defer s.Close()

	statements, err := indexStatements(ctx, s, request)
	if err != nil || len(statements) == 0 {
		return 0, err
	}

	// After a lock conflict, the next attempt continues with the same statement.
	var refusals []error
	err = s.whileAltering(ctx, func(conn *sql.Conn) error {
		for len(statements) > 0 && !request.Stopped() {
			switch err := execSingle(ctx, conn, statements[0]); {
			case s.IsBusy(err):
				return stage.ErrBusy
			case errorNumber(err) != 0:
				refusals = append(refusals, fmt.Errorf("%s: %w", statements[0], err))
			case err != nil:
				return err
			case strings.HasPrefix(statements[0], "CREATE"):
				created++
			}
			statements = statements[1:]
		}
		return nil
	})
	return created, errors.Join(append(refusals, err)...)
}

// indexStatements returns the statements that a table still needs. InnoDB collects the statistics of
// a new index by itself.
func indexStatements(ctx context.Context, s *store, request features.Indexing) (statements []string, _ error) {
	columns, err := s.columns(ctx)
	if err != nil || columns == nil {
		return nil, err
	}
	present, err := readIndexes(ctx, s)
	if err != nil {
		return nil, err
	}

	var wanted []tabledef.Index
	for _, index := range request.Indexes {
		wanted = append(wanted, equivalentIndex(index, request.Server, columns))
	}
	create, drop := tabledef.PlanIndexes(s.name, present, wanted)
	if request.OnlyDrops {
		create = nil
	}

	if request.Copied || len(create) > 0 {
		statements = append(statements, "ANALYZE TABLE "+s.name)
	}
	for _, index := range create {
		statements = append(statements, createIndex(s.name, index))
	}
	for _, index := range drop {
		statements = append(statements, "DROP INDEX "+quoteName(index.Name)+" ON "+s.name)
	}
	return statements, nil
}

// readIndexes returns a table's indexes, without their prefix lengths.
func readIndexes(ctx context.Context, s *store) (indexes []tabledef.Index, _ error) {
	type indexPart struct{ IndexName, IndexType, ColumnName string }
	parts, err := dbconn.Collect[indexPart](s.queryCatalog(ctx, catalogQuery{
		view:   "statistics",
		output: "index_name, index_type, column_name",
		rest:   "ORDER BY seq_in_index",
	}))

	for _, part := range parts {
		at := slices.IndexFunc(indexes, func(index tabledef.Index) bool { return index.Name == part.IndexName })
		if at < 0 {
			at = len(indexes)
			indexes = append(indexes, tabledef.Index{Name: part.IndexName, Method: strings.ToLower(part.IndexType)})
		}
		indexes[at].Parts = append(indexes[at].Parts, tabledef.IndexPart{Column: part.ColumnName})
	}
	return indexes, err
}

// equivalentIndex returns what a table can have of a source's index, which may be nothing. Strings
// that may be too long share the space of an index entry.
func equivalentIndex(index tabledef.Index, server string, columns []*column) tabledef.Index {
	fitsAtSource := server == backendName && index.Method == tabledef.BTree
	if index.Method == tabledef.Hash {
		index.Method = tabledef.BTree
	}
	if index.Method != tabledef.BTree && index.Method != tabledef.FullText {
		return tabledef.Index{}
	}

	return index.Leading(func(part tabledef.IndexPart) (tabledef.IndexPart, bool) {
		at := slices.IndexFunc(columns, func(c *column) bool { return strings.EqualFold(c.name, part.Column) })
		if at < 0 || columns[at].kind == columnar.JSON {
			return part, false
		}
		c := columns[at]
		part.Column = c.name

		share := min(maxChar, maxKeyCharacters/len(index.Parts))
		isLarge := strings.HasSuffix(c.base, "text") || strings.HasSuffix(c.base, "blob")
		exceedsShare := strings.HasPrefix(c.base, "var") && c.length > share && !fitsAtSource
		needsPrefix := isLarge || exceedsShare
		if needsPrefix && part.Prefix == 0 && index.Method == tabledef.BTree {
			part.Prefix = share
		}
		return part, true
	})
}

// createIndex returns the statement that creates an index.
func createIndex(table string, index tabledef.Index) string {
	kind := "INDEX"
	if index.Method == tabledef.FullText {
		kind = "FULLTEXT INDEX"
	}

	columns := upsert.Join(index.Parts, ", ", func(_ int, part tabledef.IndexPart) string {
		if part.Prefix == 0 {
			return quoteName(part.Column)
		}
		return fmt.Sprintf("%s(%d)", quoteName(part.Column), part.Prefix)
	})
	return fmt.Sprintf("CREATE %s %s ON %s (%s)", kind, index.Name, table, columns)
}

// copiedIndex matches, in the output of SHOW CREATE TABLE, an index that Index has created.
var copiedIndex = regexp.MustCompile("(?m)^  (?:FULLTEXT )?KEY (`" + tabledef.IndexPrefix + "\\w+`) (.*)")

// keepsIndexesAs reports whether the column's indexes also suit a new type: a number or a list of
// labels that stays one, or a VARCHAR that stays short.
func (c *column) keepsIndexesAs(to nativeType) bool {
	own := c.declaredType()
	_, isNumber := own.number()
	_, becomesNumber := to.number()
	if isNumber && becomesNumber {
		return true
	}

	staysShort := to.base == "varchar" && own.size() <= to.size() && to.size() <= maxChar && own.collation == to.collation
	return own.base == to.base && (to.hasLabels() || staysShort)
}
