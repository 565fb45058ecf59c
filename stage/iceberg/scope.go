//go:build !slim

package iceberg

import (
	"encoding/binary"
	"reflect"
	"slices"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/table/scope"
)

// coverage says how many of a file's rows are in a scope, going by its partition alone.
type coverage int

const (
	outside coverage = iota
	undecided
	inside
)

// region is a scope in one version of a table. An empty one is the whole table.
type region struct {
	table      table.Metadata
	conditions []condition
}

type condition struct {
	scope.Bound
	field int // the column's ID
	value any // from canonical; for day(), the days since 1970
}

// newRegion binds the conditions of a scope to the table's current schema.
func newRegion(m table.Metadata, s scope.Scope) (r region, _ error) {
	r.table = m
	for _, c := range s {
		field, found := findField(m.CurrentSchema().Fields(), c.Column)
		if !found {
			return r, advice.Errorf("%s: there is no column %q; use a partition column", advice.Key("replace_where"), c.Column)
		}
		column, err := columnOf(field)
		if err != nil {
			return r, err
		}
		bound, err := scope.Scope{c}.Bind([]columnar.Column{column})
		if err != nil {
			return r, advice.Errorf("%s: %w", advice.Key("replace_where"), err)
		}

		var value any
		switch b := bound[0]; {
		case b.Type.Kind == columnar.String && c.Day:
			return r, advice.Errorf("%s: day() needs a date or timestamp, but column %q is a string; compare the column itself", advice.Key("replace_where"), field.Name)
		case b.Type.Kind == columnar.String:
			value = c.Value
		case c.Day:
			value = b.Parsed.I32[0]
		default:
			identity := partitionField{PartitionField: iceberg.PartitionField{Transform: iceberg.IdentityTransform{}}}
			serialized := identity.appendValue(nil, &columnar.Batch{Columns: []columnar.Vector{b.Parsed}}, b.Type, 0)
			value, err = decodeValue(field.Type, serialized)
			if err != nil {
				return r, err
			}
		}

		r.conditions = append(r.conditions, condition{bound[0], field.ID, canonical(value)})
	}
	return r, nil
}

// canonical makes partition values comparable, whichever Go type a manifest or a widened column gives them.
func canonical(value any) any {
	switch v := value.(type) {
	case iceberg.DecimalLiteral:
		return canonical(iceberg.Decimal(v))
	case iceberg.Decimal:
		return string(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(v.Val.HighBits())), v.Val.LowBits()))
	}
	if v := reflect.ValueOf(value); v.CanInt() {
		return v.Int()
	}
	return value
}

// decidedBy reports whether the rows of one value of a partition field all meet c, or all fail to.
func (c condition) decidedBy(f iceberg.PartitionField) bool {
	if f.SourceID() != c.field {
		return false
	}
	switch f.Transform.String() {
	case "identity":
		return true
	case "day", "hour":
		return c.Day || c.Type.Kind == columnar.Date
	}
	return false
}

// on evaluates c for the value of a field that decides it.
func (c condition) on(f iceberg.PartitionField, value any) coverage {
	// Convert an hour or a timestamp to the day that the condition names.
	value = canonical(value)
	if n, ok := value.(int64); ok {
		dayOfTimestamp := c.Day && c.Type.Kind != columnar.Date
		switch transform := f.Transform.String(); {
		case transform == "hour":
			value = floorDiv(n, 24)
		case transform == "identity" && dayOfTimestamp:
			value = scope.DayOf(n, c.Type.Kind)
		}
	}

	switch {
	case value != nil && reflect.TypeOf(value) != reflect.TypeOf(c.value):
		return undecided
	case value == c.value:
		return inside
	}
	return outside
}

// covers classifies a data or delete file.
func (r region) covers(file iceberg.DataFile) coverage {
	if len(r.conditions) == 0 {
		return inside
	}
	spec := r.table.PartitionSpecByID(int(file.SpecID()))
	if spec == nil {
		return undecided
	}

	// The file is outside if any condition excludes it, and inside only if all include it.
	partition := file.Partition()
	all := inside
	for _, c := range r.conditions {
		one := undecided
		for _, f := range spec.Fields() {
			if value, ok := partition[f.FieldID]; ok && one == undecided && c.decidedBy(f) {
				one = c.on(f, value)
			}
		}
		all = min(all, one)
	}
	return all
}

// checkScope fails unless the scope consists of whole partitions of the spec that new files get.
func (s settings) checkScope(m table.Metadata) error {
	r, err := newRegion(m, s.replaceWhere)
	spec := m.PartitionSpec()
	var fields []iceberg.PartitionField
	for _, f := range spec.Fields() {
		fields = append(fields, f)
	}

	for _, c := range r.conditions {
		if err != nil || slices.ContainsFunc(fields, c.decidedBy) {
			continue
		}
		term := c.Column
		if c.Day {
			term = "day(" + term + ")"
		}
		actual := describeSpec(spec, m.CurrentSchema())
		if actual == "" {
			actual = "none"
		}
		return advice.Errorf("%s must cover whole partitions, but the partitioning (%s) lacks %s; add it to the table's partitioning and rewrite the existing files, or for a new table to %s",
			advice.Key("replace_where"), actual, term, advice.Key("partition_by"))
	}
	return err
}

// mixedFile describes a data file that may have rows both inside and outside a scope.
func mixedFile(file iceberg.DataFile, s scope.Scope) error {
	return advice.Errorf("%s (%s) must cover whole partitions, but %s has partition spec %d, which does not separate those rows; "+
		"rewrite the table's older files with its current partitioning, as Spark's rewrite_data_files does with rewrite-all", advice.Key("replace_where"), s, file.FilePath(), file.SpecID())
}
