//go:build !slim

package iceberg

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// ScanKeys implements stage.Mirror. It also visits the rows that have been deleted since the
// series began, or only by an equality delete; see keyBookmark.
func (s upsertSink) ScanKeys(ctx context.Context, scan stage.KeyScan, visit func([][]byte) error) ([]byte, error) {
	t, err := s.reload(ctx)
	if err != nil {
		return nil, err
	}

	fields, err := s.scannedKey(t.Schema(), scan.Key)
	if err != nil || t.CurrentSnapshot() == nil {
		return nil, err
	}
	columns, err := readableColumns(fields)
	if err != nil {
		return nil, err
	}

	at := resumeScan(t, fields, scan.After)
	files, err := s.filesFrom(ctx, t, at)
	if err != nil {
		return nil, err
	}

	r := keyReader{sink: s.sink, table: t, fields: fields, columns: columns, left: scan.Limit, visit: visit}
	for _, f := range files {
		at.moveTo(f)
		at.Row, err = r.read(ctx, f, at.Row)
		if errors.Is(err, errScanLimit) {
			return at.encode()
		}
		if err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// scannedKey returns the fields of a scan. They must be the key by which the sink deletes rows, and
// the schema's identifier fields if it has any.
func (s settings) scannedKey(schema *iceberg.Schema, key []stage.QueryColumn) ([]iceberg.NestedField, error) {
	returns := func(f iceberg.NestedField, wanted stage.QueryColumn) bool {
		c, err := columnOf(f)
		return err == nil && !c.Type.Kind.Nested() && wanted.IsStoredAs(c.Type.Kind)
	}
	fields, err := upsert.MatchQuery(s.table, schema.Fields(), func(f iceberg.NestedField) string { return f.Name }, key, returns)
	if err != nil {
		return nil, err
	}

	var names []string
	for _, c := range key {
		names = append(names, c.Name)
	}
	identifiers := slices.Sorted(slices.Values(schema.IdentifierFieldIDs))
	hasOtherIdentifiers := len(identifiers) > 0 && !slices.Equal(identifiers, slices.Sorted(slices.Values(fieldIDs(fields))))
	if hasOtherIdentifiers || upsert.KeyOrder(s.primaryKey, names) == nil {
		return nil, upsert.Unsearchable(fmt.Errorf("table %s has another key", s.table))
	}
	return fields, nil
}

var errScanLimit = errors.New("the scan has reached its limit")

// keyReader visits a limited number of keys in data files.
type keyReader struct {
	sink    *sink
	table   *table.Table
	fields  []iceberg.NestedField
	columns []columnar.Column // of fields
	left    int               // how many more keys it may visit
	visit   func(key [][]byte) error
}

// read visits the undeleted rows of a file, starting at a position. If the limit stops it, it returns
// errScanLimit and the position of the next such row.
func (r *keyReader) read(ctx context.Context, f tableFile, start int64) (position int64, _ error) {
	deleted, err := r.sink.deletedPositions(ctx, f)
	if err != nil {
		return 0, err
	}

	// The task has no filter and no deletes, so it returns every row.
	file := f.DataFile()
	task := table.FileScanTask{File: file, Length: file.FileSizeBytes()}
	var skipped []int
	err = taskRows(ctx, r.table, task, r.fields, func(b *columnar.Batch) error {
		if position+int64(b.Rows) <= start {
			position += int64(b.Rows)
			return nil
		}

		// Select the rows up to the limit.
		var stop error
		skipped = skipped[:0]
		wanted := 0
		for row := range b.Rows {
			if position < start || deleted.Contains(uint64(position)) {
				skipped = append(skipped, row)
			} else if wanted < r.left {
				wanted++
			} else {
				stop = errScanLimit
				break
			}
			position++
		}
		b.Drop(r.columns, skipped)
		r.left -= wanted

		if err := r.visitFirst(b, wanted); err != nil {
			return err
		}
		return stop
	})

	if err == nil && position != file.Count() {
		return 0, fmt.Errorf("read %s: found %d rows, but the table lists %d", file.FilePath(), position, file.Count())
	}
	return position, err
}

// visitFirst visits the first rows of a batch.
func (r *keyReader) visitFirst(b *columnar.Batch, rows int) (err error) {
	key := make([][]byte, len(r.columns))
	for row := range rows {
		for i, c := range r.columns {
			// A NULL ends the scan, so the row's number is also that of its value.
			v := &b.Columns[i]
			switch {
			case v.Valid[row] == 0:
				err = errors.New("a row has NULL")
			case c.Type.Kind.Spans():
				key[i] = b.Bytes(v.Str[row])
			default:
				key[i], err = v.Append(key[i][:0], c.Type, row)
				key[i] = bytes.TrimSuffix(key[i], []byte("Z")) // an instant becomes a timestamp in UTC
			}
			if err != nil {
				return upsert.Unsearchable(fmt.Errorf("key column %q of table %s: %w", c.Name, r.sink.table, err))
			}
		}

		if err := r.visit(key); err != nil {
			return err
		}
	}
	return nil
}
