package parquet

import (
	"fmt"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
)

var _ format.Warner = (*Format)(nil)

// Warnings implements format.Warner. It reports the columns whose type makes Spark 3.5 reject the
// whole file.
func (f *Format) Warnings(schema *columnar.Schema, truncating func(columnar.Kind) []string) []message.Message {
	if schema == nil {
		return nil
	}
	var warnings []message.Message
	for _, kind := range []columnar.Kind{columnar.TimestampNS, columnar.TimestampTZNS} {
		if paths := pathsOfKind("", schema.Columns, kind); len(paths) > 0 {
			warning := fmt.Sprintf("Spark 3.5 cannot read Parquet files with %s columns (%s); if you use Spark, declare them as %s",
				kind, listPaths(paths), kind.Micros())
			if flags := truncating(kind); len(flags) > 0 {
				warning += ", and truncate them: " + strings.Join(flags, " ")
			}
			warnings = append(warnings, message.Warnf("unreadable_type", "%s", warning))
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
			warnings = append(warnings, message.Warnf("unreadable_type",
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
