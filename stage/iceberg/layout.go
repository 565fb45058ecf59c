//go:build !slim

package iceberg

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"weak"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/parquet"
	"github.com/clinkctl/clinkctl/stage"
)

// layout says how the rows of a source become data files of one version of a table.
type layout struct {
	source       []columnar.Column
	stored       columnar.Schema       // the same columns, with the table's names and types
	keyFields    []iceberg.NestedField // of an upsert
	partial      error                 // if set, why the rows can only be deletes: they lack a column of the table
	partition    []partitionField
	format       format.Writer
	regroup      bool // sort rows by partition before they are encoded
	newPart      func() format.Part
	maxFileBytes int64

	schemaID, specID int
}

func (s *sink) CheckSchema(ctx context.Context, schema *columnar.Schema) error {
	_, err := s.layout(ctx, schema)
	return cmp.Or(err, stage.Refuse(s.checkSpec(s.opened)))
}

// layoutCache lets all writers share an encoder's buffers. It does not keep a layout alive, because a
// run of many tables would then hold the buffers of every one.
type layoutCache struct {
	mu        sync.Mutex
	byColumns map[string]weak.Pointer[layout]
}

func (s *sink) layout(ctx context.Context, schema *columnar.Schema) (*layout, error) {
	s.layouts.mu.Lock()
	defer s.layouts.mu.Unlock()

	key := columnar.FormatColumns(schema.Columns)
	if l := s.layouts.byColumns[key].Value(); l != nil {
		return l, nil
	}

	stored := s.storedColumns(schema.Columns)
	m, err := s.stagingTable(ctx, stored)
	if err != nil {
		return nil, err
	}
	l, err := s.newLayout(m, stored)
	if err == nil {
		l.keyFields, err = s.keyFields(m, schema.Columns)
		l.partial = s.checkWholeRows(m.CurrentSchema().Fields(), stored)
	}
	if err != nil {
		return nil, stage.Refuse(fmt.Errorf("table %s: %w", s.table, err))
	}

	if s.layouts.byColumns == nil {
		s.layouts.byColumns = map[string]weak.Pointer[layout]{}
	}
	s.layouts.byColumns[key] = weak.Make(l)
	return l, nil
}

// newLayout fails if anything about the table is unsupported or does not fit the source.
func (s settings) newLayout(m table.Metadata, source []columnar.Column) (*layout, error) {
	l := &layout{source: source, maxFileBytes: s.targetBytes(m)}
	l.schemaID = m.CurrentSchema().ID
	l.specID = m.DefaultPartitionSpec()
	fields, err := l.match(m.CurrentSchema().Fields())
	if err != nil {
		return nil, err
	}

	l.partition, err = partitionFields(m, m.PartitionSpec(), fields)
	if err != nil {
		return nil, err
	}
	l.regroup = len(l.partition) > 0

	f, err := fileFormat(m.Properties())
	if err != nil {
		return nil, err
	}
	l.format, err = f.WithFieldIDs(l.stored.Columns, fieldIDs(fields))
	if err != nil {
		return nil, err
	}

	encoder, err := l.format.NewEncoder(io.Discard, format.Target{Schema: &l.stored})
	if err != nil {
		return nil, err
	}
	l.newPart = encoder.NewPart
	return l, nil
}

func (s settings) targetBytes(m table.Metadata) int64 {
	return cmp.Or(s.maxFileBytes, int64(m.Properties().GetInt("write.target-file-size-bytes", 512<<20)))
}

// match sets l.stored and returns the table's field for each source column.
func (l *layout) match(fields []iceberg.NestedField) (matched []iceberg.NestedField, err error) {
	sources := map[int]string{}
	for _, c := range l.source {
		f, ok := findField(fields, c.Name)
		if !ok {
			return nil, fmt.Errorf("it has no column %q (it has %.300s); add it to the table, or leave it out of the source", c.Name, strings.Join(fieldNames(fields), ", "))
		}
		if other, twice := sources[f.ID]; twice {
			return nil, fmt.Errorf("source columns %q and %q both match column %q; leave one out", other, c.Name, f.Name)
		}

		stored, err := columnOf(f)
		if err == nil {
			_, err = columnar.NewCaster(c, stored)
		}
		if cast, ok := errors.AsType[*columnar.CastError](err); ok {
			err = fmt.Errorf("%s; declare the source column as %s, or alter the table", cast.Reason, stored.Type)
		}
		if err != nil {
			return nil, fmt.Errorf("column %q: %w", f.Name, err)
		}

		sources[f.ID] = c.Name
		matched = append(matched, f)
		l.stored.Columns = append(l.stored.Columns, stored)
	}

	for _, f := range fields {
		switch _, ok := sources[f.ID]; {
		case !ok && f.Required:
			return nil, fmt.Errorf("column %q is required; add it to the source", f.Name)
		case !ok && (f.WriteDefault != nil || f.InitialDefault != nil):
			return nil, fmt.Errorf("column %q has a default value, which clinkctl does not fill in; add it to the source", f.Name)
		}
	}
	return matched, nil
}

// fileFormat returns the Parquet format that a table's properties ask for.
func fileFormat(p iceberg.Properties) (*parquet.Format, error) {
	if name := p.Get("write.format.default", "parquet"); !strings.EqualFold(name, "parquet") {
		return nil, fmt.Errorf("write.format.default is %s, but clinkctl writes only Parquet; change the property", name)
	}
	for _, name := range []string{"encryption.key-id", "write.location-provider.impl"} {
		if p[name] != "" {
			return nil, fmt.Errorf("clinkctl does not support the property %s; use another table", name)
		}
	}

	codec := strings.ToLower(p.Get("write.parquet.compression-codec", "zstd"))
	f, err := parquet.New(map[string]any{"compression": cmp.Or(map[string]string{"uncompressed": "none", "lz4": "lz4_raw"}[codec], codec)})
	if err != nil {
		return nil, fmt.Errorf("write.parquet.compression-codec is %s; set it to zstd, snappy, gzip, lz4 or uncompressed", codec)
	}
	return f, nil
}

// PartBytes implements format.Grouped: a part is a row group.
func (*sink) PartBytes() int64 {
	f, _ := parquet.New(nil) // the defaults are valid
	return f.PartBytes()
}
