package parquet

import (
	"fmt"
	"slices"
	"strings"

	pqformat "github.com/parquet-go/parquet-go/format"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
)

var (
	_ format.Revisioned = (*Format)(nil)
	_ format.Warner     = (*Format)(nil)
	_ format.Portable   = (*copied)(nil)
)

// Revision implements format.Revisioned. Revision 4, the current one, chooses the compression of
// each page, where earlier ones rely on one sample per column chunk. Revision 3 introduced the
// Zstandard encoder for large pages. Revision 1 differs from revision 2 in these ways:
//
//   - It uses the compact encodings unless compat is set.
//   - It writes no nan_count, and keeps the column index of a chunk that contains NaN.
//   - Local times and timestamps have a converted type only with compat.
//   - With compat, time columns are TIME instead of STRING.
func (f *Format) Revision(n int) format.Writer {
	if n < 1 || n > 4 {
		return nil
	}
	revised := *f
	revised.revision1 = n == 1
	revised.stockZstd = n < 3
	revised.makers = new(makers)
	revised.oneSample = n < 4
	return &revised
}

// The values of created_by. The number is the writer's revision, not the program's version.
const (
	createdByRevision1 = "clinkctl version 1"
	createdByRevision2 = "clinkctl version 2"
	createdByRevision3 = "clinkctl version 3"
	createdByRevision4 = "clinkctl version 4"
)

func (f *Format) createdBy() string {
	switch {
	case f.revision1:
		return createdByRevision1
	case f.stockZstd:
		return createdByRevision2
	case f.oneSample:
		return createdByRevision3
	}
	return createdByRevision4
}

// Warnings implements format.Warner. It reports the columns whose type makes Spark 3.5 reject the
// whole file.
func (f *Format) Warnings(schema *columnar.Schema) []string {
	return f.WarningsWithFlags(schema, func(columnar.Kind) []string { return nil })
}

// WarningsWithFlags is Warnings for a caller that knows the job. truncating returns the flags that turn the
// columns of a nanosecond kind into microseconds, or nil.
func (f *Format) WarningsWithFlags(schema *columnar.Schema, truncating func(columnar.Kind) []string) []string {
	if schema == nil {
		return nil
	}
	var warnings []string
	for _, kind := range []columnar.Kind{columnar.TimestampNS, columnar.TimestampTZNS} {
		if paths := pathsOfKind("", schema.Columns, kind); len(paths) > 0 {
			warning := fmt.Sprintf("Spark 3.5 cannot read Parquet files with %s columns (%s); if you use Spark, declare them as %s",
				kind, listPaths(paths), kind.Micros())
			if flags := truncating(kind); len(flags) > 0 {
				warning += ", and truncate them: " + strings.Join(flags, " ")
			}
			warnings = append(warnings, warning)
		}
	}
	if f.compat {
		return warnings
	}
	for _, rejected := range []struct {
		kind       columnar.Kind
		withCompat string
	}{{columnar.Time, "strings"}, {columnar.TimeNS, "strings"}, {columnar.UUID, "16-byte binary"}} {
		if paths := pathsOfKind("", schema.Columns, rejected.kind); len(paths) > 0 {
			warnings = append(warnings, fmt.Sprintf(
				"Spark 3.5 cannot read Parquet files with %s columns (%s); if you use Spark, set the sink's parquet: {compat: true} (--set sinks.0.parquet.compat=true) to write them as %s",
				rejected.kind, listPaths(paths), rejected.withCompat))
		}
	}
	return warnings
}

// listPaths joins the first few paths, and counts the others.
func listPaths(paths []string) string {
	const shown = 10
	if len(paths) > shown {
		return fmt.Sprintf("%s and %d more", strings.Join(paths[:shown], ", "), len(paths)-shown)
	}
	return strings.Join(paths, ", ")
}

// pathsOfKind returns the quoted, dotted paths of all columns and nested fields of one kind.
func pathsOfKind(prefix string, columns []columnar.Column, kind columnar.Kind) (paths []string) {
	for _, c := range columns {
		if c.Type.Kind == kind {
			paths = append(paths, fmt.Sprintf("%q", prefix+c.Name))
		}
		paths = append(paths, pathsOfKind(prefix+c.Name+".", c.Type.Fields, kind)...)
	}
	return paths
}

// Portable implements format.Portable. Spark 3.5 has no decoder for BYTE_STREAM_SPLIT or Brotli,
// and it misses NaN rows when it filters by a column index of revision 1.
func (c *copied) Portable() bool {
	meta := c.file.meta
	for _, group := range meta.RowGroups {
		for i := range group.Columns {
			m := &group.Columns[i].MetaData
			if m.Codec == pqformat.Brotli || slices.Contains(m.Encoding, pqformat.ByteStreamSplit) {
				return false
			}
			// Revision 1 omits a chunk's bounds only if it is all NULL or contains NaN.
			hasNaN := isFloat(m.Type) && m.Statistics.MinValue == nil && m.Statistics.NullCount < m.NumValues
			if hasNaN && meta.CreatedBy == createdByRevision1 {
				return false
			}
		}
	}
	return true
}

func isFloat(t pqformat.Type) bool { return t == pqformat.Float || t == pqformat.Double }
