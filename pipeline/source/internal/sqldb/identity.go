package sqldb

import (
	"context"
	"crypto/sha256"
	"fmt"
	"math/big"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
)

var (
	_ cursorcheck.Identifier = (*snapshot)(nil)
	_ cursorcheck.Identifier = (*table)(nil)
)

// StorageMarker is a Database that shows when a table gets new storage, as by TRUNCATE.
type StorageMarker interface {
	// StorageMark returns a text that changes when the table or a partition does so, or "" if it is unknown.
	StorageMark(ctx context.Context, r Relation, fields []Field) (string, error)
	// IsStoredSince reports whether some rows of a table may be in storage that is newer than a mark.
	IsStoredSince(ctx context.Context, rows Relation, mark string) (bool, error)
}

// IDReuser is a Database that may give a new row the ID of a deleted one.
type IDReuser interface {
	// ReusesIDs reports whether it does so in a table's column.
	ReusesIDs(ctx context.Context, table Relation, column string) (bool, error)
}

// maxSampleRows bounds the sample of a cursor whose values are not unique.
const maxSampleRows = 100

// TableID implements cursorcheck.Identifier. It returns the server's ID of the table, by which a
// cursor job notices that another table has taken the name. The ID is zero if it is unknown.
func (s *snapshot) TableID(ctx context.Context) (cursorcheck.TableID, error) {
	if s.relation.Table == "" || s.cursor == nil {
		return cursorcheck.TableID{}, nil
	}

	tables, err := s.Origins(ctx)
	if err != nil || len(tables) != 1 {
		return cursorcheck.TableID{}, err
	}

	// A server that identifies a table's storage separately keeps the table's ID when it rewrites the rows.
	id := cursorcheck.TableID{Value: tables[0].ID, SurvivesAlter: tables[0].Storage != ""}
	if db, ok := s.db.(StorageMarker); ok {
		id.Storage, err = db.StorageMark(ctx, s.relation, s.fields)
	}
	if db, ok := s.db.(IDReuser); ok {
		id.ReusesIDs, err = db.ReusesIDs(ctx, s.relation, s.plan.Source.Cursor.Column)
	}
	return id, s.failed(err)
}

// IsStoredSince implements cursorcheck.Identifier.
func (s *snapshot) IsStoredSince(ctx context.Context, value, storage string) (bool, error) {
	at, err := s.cursor.parse(value)
	if err != nil {
		return false, err
	}

	isNewer, err := s.db.(StorageMarker).IsStoredSince(ctx, s.relation.Where(s.cursor.compare("=", at)), storage)
	return isNewer, s.failed(err)
}

// Sample implements cursorcheck.Identifier. It returns checksums of the rows that have the given
// cursor value and of their columns, so that a later run can tell whether the table still has the
// same rows.
func (s *snapshot) Sample(ctx context.Context, value string) (cursorcheck.Sample, error) {
	at, err := s.cursor.parse(value)
	if err != nil {
		return cursorcheck.Sample{}, err
	}

	quoted, fields := s.exportedColumns()
	selected := append([]string{s.cursor.Expression}, quoted...)
	var columns []string
	for _, f := range fields {
		columns = append(columns, f.Name+" "+f.Type.String())
	}

	query := s.relation.Where(s.cursor.compare("=", at)).Select(strings.Join(selected, ", "))
	result, err := s.db.Query(ctx, fmt.Sprintf("%s LIMIT %d", query, maxSampleRows+1), s.relation.Args...)
	if err != nil {
		return cursorcheck.Sample{}, s.failed(err)
	}

	var rows []string
	for _, row := range result.Rows {
		rows = append(rows, fmt.Sprintf("%q", row))
	}
	slices.Sort(rows)

	sample := cursorcheck.Sample{Columns: checksum(columns)}
	switch {
	case len(rows) > maxSampleRows: // the LIMIT has chosen an arbitrary subset
		sample.Rows = "many"
	case len(rows) > 0:
		sample.Rows = checksum(rows)
	}
	if len(rows) == 1 {
		sample.NumberNames, sample.Numbers = numberChecksums(fields, result.Rows[0][1:])
	}
	return sample, nil
}

// numberChecksums returns checksums of the names and of the values of a row's exact numbers. Widening their
// types changes neither.
func numberChecksums(fields []Field, row []string) (names, values string) {
	var allNames, allValues []string
	for i, f := range fields {
		k := f.Type.Kind
		isExact := columnar.Int8 <= k && k <= columnar.Uint64 || k == columnar.Decimal
		if !isExact {
			continue
		}
		if number, ok := new(big.Rat).SetString(row[i]); ok {
			allNames = append(allNames, f.Name)
			allValues = append(allValues, number.String())
		}
	}
	return checksum(allNames), checksum(allValues)
}

// exportedColumns returns the fields that a sample may cover, and their quoted names. Masked and omitted
// columns stay out, since even a checksum says something about their values.
func (s *snapshot) exportedColumns() (quoted []string, fields []Field) {
	for _, f := range s.fields {
		if s.plan.ExportedName(f.Name) != "" {
			quoted = append(quoted, s.dialect.Quote(f.Name))
			fields = append(fields, f)
		}
	}
	return quoted, fields
}

// checksum returns a short hash of a list of strings, as eight hexadecimal digits.
func checksum(texts []string) string {
	return fmt.Sprintf("%.4x", sha256.Sum256(fmt.Appendf(nil, "%q", texts)))
}

// TableID calls snapshot.TableID once no other table of the shared snapshot uses the server.
func (t *table) TableID(ctx context.Context) (cursorcheck.TableID, error) {
	return alone(ctx, t.set, t.s.TableID)
}

// Sample calls snapshot.Sample once no other table of the shared snapshot uses the server.
func (t *table) Sample(ctx context.Context, value string) (cursorcheck.Sample, error) {
	return alone(ctx, t.set, func(ctx context.Context) (cursorcheck.Sample, error) { return t.s.Sample(ctx, value) })
}

// IsStoredSince calls snapshot.IsStoredSince once no other table of the shared snapshot uses the server.
func (t *table) IsStoredSince(ctx context.Context, value, storage string) (bool, error) {
	return alone(ctx, t.set, func(ctx context.Context) (bool, error) { return t.s.IsStoredSince(ctx, value, storage) })
}
