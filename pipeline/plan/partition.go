package plan

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
	"github.com/clinkctl/clinkctl/pipeline/expr/transform"
	"github.com/clinkctl/clinkctl/runstate"
)

// Partitioning divides a schema into partition columns and the columns stored in files.
type Partitioning struct {
	Columns []columnar.Column // all columns
	By      []int             // indexes of the partition columns
	Written []int             // indexes of the columns stored in files
	Fields  []PartitionField  // one per element of By
}

// Partition returns the schema of the sink's files, which omits the partition columns.
func (s Sink) Partition(schema *columnar.Schema) (*columnar.Schema, error) {
	_, written, err := s.Partitioning(schema)
	return written, err
}

// Partitioning validates the partition columns and returns them with the schema of the files.
func (s Sink) Partitioning(schema *columnar.Schema) (Partitioning, *columnar.Schema, error) {
	p := Partitioning{Columns: schema.Columns}
	if len(s.PartitionBy) == 0 {
		return p, schema, nil
	}
	names := transform.Names(schema.Columns)
	for _, text := range s.PartitionBy {
		f := partitionField(text, names)
		name, c := f.Name, slices.Index(names, f.Column)
		switch {
		case c < 0 && f.Unit == "" && strings.Contains(text, "("):
			return p, nil, fmt.Errorf("has unknown column or transform %q; use a column, or year, month, date or hour of one. The columns are %s", text, strings.Join(names, ", "))
		case c < 0:
			return p, nil, fmt.Errorf("has unknown column %q; the columns are %s", f.Column, strings.Join(names, ", "))
		case f.Unit != "" && !transform.HasDate(spelling.ValueType(schema.Columns[c].Type)):
			return p, nil, fmt.Errorf("%s needs a date or timestamp, but %s is %s; declare its type", text, f.Column, spelling.ValueType(schema.Columns[c].Type))
		case f.Unit == "hour" && spelling.ValueType(schema.Columns[c].Type).Kind == columnar.Date:
			return p, nil, fmt.Errorf("%s needs a timestamp, but %s is a date; use day(%[2]s)", text, f.Column)
		case f.Unit != "" && slices.ContainsFunc(names, func(n string) bool { return strings.EqualFold(n, name) }):
			return p, nil, fmt.Errorf("%s would have the same name as the column %s; choose another with %s(%s) AS name", text, name, f.Unit, f.Column)
		case slices.ContainsFunc(p.Fields, func(o PartitionField) bool { return o.Name == name }):
			return p, nil, fmt.Errorf("lists %q twice", name)
		case strings.HasPrefix(name, ".") || strings.HasPrefix(name, "_"):
			return p, nil, fmt.Errorf("cannot use %q, because readers skip directories that start with %s; rename the column", name, name[:1])
		}
		if why := unpartitionable(spelling.ValueType(schema.Columns[c].Type).Kind); why != "" {
			return p, nil, fmt.Errorf("cannot use %s of type %s: %s", name, spelling.ValueType(schema.Columns[c].Type), why)
		}
		p.By, p.Fields = append(p.By, c), append(p.Fields, f)
	}
	written := *schema
	written.Columns = nil
	for i, c := range schema.Columns {
		if !slices.Contains(s.PartitionBy, c.Name) {
			p.Written, written.Columns = append(p.Written, i), append(written.Columns, c)
		}
	}
	if len(written.Columns) == 0 {
		return p, nil, errors.New("lists every column, leaving none for the files; partition columns are stored only in directory names")
	}
	return p, &written, nil
}

// partitionField is ParsePartitionField, except that a column named like "day(x)" stays a column.
func partitionField(text string, columns []string) PartitionField {
	if slices.Contains(columns, text) {
		return PartitionField{Name: text, Column: text}
	}
	return ParsePartitionField(text)
}

// CheckPartitions validates the filter, the select list and every sink's partition columns, if the
// plan has columns.
func (p Plan) CheckPartitions() error {
	program, err := p.Program()
	if err != nil {
		return err
	}
	schema, err := p.Schema()
	if err != nil || len(schema.Columns) == 0 {
		return err
	}
	for _, s := range p.Sinks {
		if _, err := s.Partition(schema); err != nil {
			return advice.Errorf("%s of %s %w", advice.Key("partition_by"), s.To, err)
		}
		for _, text := range s.PartitionBy {
			if column := partitionField(text, transform.Names(schema.Columns)).Column; program.Exposes(column) {
				return advice.Errorf("%s of %s cannot use %s, because directory names would record a value of getenv; hash it with sha256", advice.Key("partition_by"), s.To, column)
			}
		}
	}
	return nil
}

// unpartitionable returns why a type cannot be a partition column, or "" if it can.
func unpartitionable(k columnar.Kind) string {
	switch k {
	case columnar.Float32, columnar.Float64:
		return "floats have no unique text form; declare it as decimal"
	case columnar.Binary:
		return "binary values cannot be directory names"
	case columnar.JSON:
		return "JSON values have no unique text form"
	case columnar.List, columnar.Struct:
		return "a partition value must be a scalar"
	}
	return ""
}

// PartitionPattern returns the glob of the partition directories that a run writes at a sink.
// Columns that are constant within the run appear with their value.
func (p Plan) PartitionPattern(s Sink) (string, error) {
	var pattern []byte
	var names []string
	for _, c := range p.OutputColumns() {
		names = append(names, c.Name)
	}
	for i, name := range s.PartitionBy {
		if i > 0 {
			pattern = append(pattern, '/')
		}
		f := partitionField(name, names)
		one, constant := p.constantColumn(f.Column)
		if !constant {
			pattern = append(pattern, runstate.FolderPattern(f.Name)...)
			continue
		}
		var b columnar.Batch
		t, err := one.onlyRow(&b)
		if err != nil {
			return "", err
		}
		value, err := f.AppendValue(nil, &b, columnar.NewCursor(&b.Columns[0], t))
		if err != nil {
			return "", err
		}
		pattern = runstate.AppendFolder(pattern, f.Name, value)
	}
	return string(pattern), nil
}

// AppendPartitionValue appends the cursor's next value as text. NULL appends nothing.
func AppendPartitionValue(dst []byte, b *columnar.Batch, cursor *columnar.Cursor) ([]byte, error) {
	i, ok := cursor.Next()
	switch {
	case !ok:
		return dst, nil
	case cursor.Type().Spells != 0: // all spellings of a value share a partition
		return new(spelling.Parser).AppendCanonical(dst, cursor.Type(), b.Bytes(cursor.Vector().Str[i]))
	case cursor.Type().Kind.Spans():
		return append(dst, b.Bytes(cursor.Vector().Str[i])...), nil
	}
	return cursor.Vector().Append(dst, cursor.Type(), i)
}
