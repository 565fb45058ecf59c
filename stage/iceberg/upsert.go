//go:build !slim

package iceberg

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/changecolumn"
	"github.com/clinkctl/clinkctl/internal/table/origin"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// An upsert is an append plus position deletes. Each artifact has a key file beside its data files, and
// the commit derives the deletes from those and the current snapshot, so any process can repeat it.

// upsertSink is a table in mode upsert.
type upsertSink struct {
	*sink
	tempDir  string
	keySlots int // of a keySet, at most
	openedAt time.Time
}

var _ interface {
	stage.Claimer
	stage.Mirror
	features.Screener
} = upsertSink{}

// interprets reports whether a column describes a change, and so is not stored.
func (s settings) interprets(c columnar.Column) bool {
	isRowKind := s.mode == modeUpsert && c.Name == stage.RowKind
	isChangeColumn := s.changes && changecolumn.Is(c.Name)
	return isRowKind || isChangeColumn
}

// storedColumns returns those of an export's columns that the table stores.
func (s settings) storedColumns(columns []columnar.Column) []columnar.Column {
	return slices.DeleteFunc(slices.Clone(columns), s.interprets)
}

// keyFields returns the fields of the primary key. It fails if the table cannot take upserts of the columns.
func (s settings) keyFields(m table.Metadata, columns []columnar.Column) (key []iceberg.NestedField, _ error) {
	switch {
	case s.mode != modeUpsert:
		return nil, nil
	case m.Version() < 2:
		return nil, errors.New("format version 1 cannot delete rows; set the table property format-version to 2")
	case m.Version() >= 3 && s.tableBucket() && !s.amazonTables():
		return nil, errors.New("SeaweedFS's table buckets refuse the Puffin files that upserts need in format version 3; use a table of version 2")
	case strings.EqualFold(m.Properties()["write.merge.mode"], "copy-on-write"):
		return nil, errors.New("write.merge.mode is copy-on-write, but upserts write delete files; set that property to merge-on-read if the table's readers support them")
	}
	if err := errors.Join(stage.CheckChangelog(columns, s.primaryKey)...); err != nil {
		return nil, err
	}

	fields := m.CurrentSchema().Fields()
	for _, name := range s.primaryKey {
		f, found := findField(fields, name)
		if !found {
			return nil, fmt.Errorf("it lacks the key column %q", name)
		}
		f.Required = true // a NULL key is refused when it is written
		if !canIdentify(f) {
			return nil, advice.Errorf("key column %q has type %s, but a key cannot be floating-point or nested; declare it as a string in %s for a new table, or change its type or %s",
				name, f.Type, advice.Verbatim("types"), advice.Key("primary_key"))
		}
		key = append(key, f)
	}

	stored := s.storedColumns(columns)
	mayOnlyDelete := len(stored) == len(key) && len(stored) < len(columns) // the rows have only a key and a kind
	if mayOnlyDelete {
		return key, nil // changeReader refuses an upsert among such rows
	}
	return key, s.checkWholeRows(fields, stored)
}

// checkWholeRows fails if an upsert of the columns would erase the value of another field.
func (s settings) checkWholeRows(fields []iceberg.NestedField, stored []columnar.Column) error {
	written := map[int]bool{}
	for _, c := range stored {
		f, _ := findField(fields, c.Name)
		written[f.ID] = true
	}

	for _, f := range fields {
		if !written[f.ID] && f.Doc != setAsideComment && !s.changes { // a mirror's source may have dropped it
			return fmt.Errorf("the export lacks column %q, and an upsert replaces the whole row, which would erase its value; export or declare the column, or drop it from the table", f.Name)
		}
	}
	return nil
}

// checkColumns fails if the table cannot take an export's columns.
func (s settings) checkColumns(m table.Metadata, columns []columnar.Column) error {
	if _, err := s.newLayout(m, s.storedColumns(columns)); err != nil {
		return err
	}
	_, err := s.keyFields(m, columns)
	return err
}

func (s upsertSink) PublishAll(ctx context.Context, handles []runstate.Handle) error {
	return s.publishAll(ctx, handles, func(c *commit) snapshotter { return &upsertCommit{commit: c, tempDir: s.tempDir, keySlots: s.keySlots} })
}

// Publish removes the key file of a committed artifact.
func (s upsertSink) Publish(ctx context.Context, h runstate.Handle) error {
	if err := s.sink.Publish(ctx, h); err != nil {
		return err
	}

	files, leave, err := s.enter(ctx, h)
	if err != nil {
		return err
	}
	defer leave()
	for _, f := range files {
		if f.isKeyFile() {
			_ = fileIO{ctx, s.storage}.Remove(f.location()) // the credentials may not allow it, and no reader sees the file
		}
	}
	return nil
}

// HasRows implements stage.Populated. It counts rows that only an equality delete removes.
//
// Every run asks right after it has opened the table or committed to it. If the version that was loaded
// then has rows, that is enough. Otherwise the current version is loaded and its files are examined.
func (s upsertSink) HasRows(ctx context.Context) (bool, error) {
	if current := s.lastLoaded().CurrentSnapshot(); current != nil {
		records, errRecords := strconv.ParseInt(summary(*current, "total-records"), 10, 64)
		deletes, errDeletes := strconv.ParseInt(summary(*current, "total-position-deletes"), 10, 64)
		if errRecords == nil && errDeletes == nil && records > deletes {
			return true, nil
		}
	}

	t, err := s.reload(ctx)
	if err != nil {
		return false, err
	}
	files, _, err := s.tableFiles(ctx, t)
	if err != nil {
		return false, err
	}
	for _, f := range files {
		deleted, err := s.deletedPositions(ctx, f)
		if err != nil {
			return false, err
		}
		if deleted.Cardinality() < f.DataFile().Count() {
			return true, nil
		}
	}
	return false, nil
}

// Stamp implements stage.Mirror with the field IDs.
func (s upsertSink) Stamp(ctx context.Context, columns []columnar.Column) (origin.Stamp, error) {
	m, err := s.stagingTable(ctx, s.storedColumns(columns))
	if err != nil {
		return origin.Stamp{}, err
	}
	stamp := origin.Stamp{Columns: map[string]int{}}
	for _, f := range m.CurrentSchema().Fields() {
		stamp.Columns[f.Name] = f.ID
	}
	return stamp, nil
}
