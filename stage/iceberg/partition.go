//go:build !slim

package iceberg

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/runstate"
)

// maxPartitions catches a partition field with nearly unique values.
const maxPartitions = 10_000

// partitionField computes one field of a row's partition.
type partitionField struct {
	iceberg.PartitionField
	column int          // of the source, or -1 if the value is always NULL
	result iceberg.Type // of the value
}

// partitionFields binds one of the table's partition specs to the fields that are written.
func partitionFields(m table.Metadata, spec iceberg.PartitionSpec, written []iceberg.NestedField) (fields []partitionField, err error) {
	spec = avroSpec(spec)
	schema := m.CurrentSchema()
	for _, f := range spec.Fields() {
		isSource := func(field iceberg.NestedField) bool { return field.ID == f.SourceID() }
		source, _ := schema.FindFieldByID(f.SourceID())

		var problem string
		switch name, _, _ := strings.Cut(f.Transform.String(), "["); {
		case name == "void":
			fields = append(fields, partitionField{PartitionField: f, column: -1})
			continue
		case !slices.Contains([]string{"identity", "year", "month", "day", "hour", "bucket", "truncate"}, name):
			problem = "the transform " + name
		case !slices.ContainsFunc(schema.Fields(), isSource):
			problem = "a nested field"
		default:
			problem = unpartitionable(f.Transform.ResultType(source.Type), fields)
		}
		if problem != "" {
			return nil, fmt.Errorf("partition field %s uses %s, which is not supported; partition by another column or transform", f.Name, problem)
		}
		fields = append(fields, partitionField{f, slices.IndexFunc(written, isSource), f.Transform.ResultType(source.Type)})
	}

	if _, err := iceberg.NewManifestWriter(m.Version(), io.Discard, spec, schema, 0); err != nil {
		return nil, fmt.Errorf("its partition fields cannot be written to a manifest: %w; rename them", err)
	}
	return fields, nil
}

// unpartitionable describes a type that cannot follow the earlier partition fields, or returns "".
//
// In a manifest's Avro schema the library omits a scale of 0, which pyiceberg requires, and gives
// one name to all decimal types and one to all UUIDs.
func unpartitionable(t iceberg.Type, earlier []partitionField) string {
	switch name, rest, _ := strings.Cut(t.String(), "("); {
	case name == "float" || name == "double":
		return "a floating-point column"
	case name == "decimal" && strings.HasSuffix(rest, " 0)"):
		return "a decimal of scale 0"
	case name == "decimal" || name == "uuid":
		if slices.ContainsFunc(earlier, func(f partitionField) bool { return f.result != nil && strings.HasPrefix(f.result.String(), name) }) {
			return "a second " + name + " column"
		}
	}
	return ""
}

// decodeValue reads a serialized partition value. nil is NULL.
func decodeValue(t iceberg.Type, value []byte) (any, error) {
	if value == nil {
		return nil, nil
	}
	literal, err := iceberg.LiteralFromBytes(t, value)
	if err != nil {
		return nil, err
	}
	return literal.Any(), nil
}

var unsafeInPath = regexp.MustCompile(`[^\w.-]`)

// folder returns the conventional directory of a partition. Readers take the values from the
// manifests, so special characters are replaced and overlong levels are left out.
func (l *layout) folder(values [][]byte) (string, error) {
	var folder []byte
	for i, f := range l.partition {
		value, err := decodeValue(f.result, values[i])
		if err != nil {
			return "", err
		}
		text := "null"
		if value != nil {
			text = f.Transform.ToHumanStrType(f.result, value)
		}

		safe := unsafeInPath.ReplaceAll([]byte(text), []byte("_"))
		if longer := runstate.AppendFolder(folder, f.Name, safe); len(longer) <= runstate.MaxFolder {
			folder = append(longer, '/')
		}
	}
	return strings.TrimSuffix(string(folder), "/"), nil
}
