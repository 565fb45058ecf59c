package files

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// partitionsOf returns the name=value directories of a file's path, outermost first. One with an
// unlikely column name, such as report?page=2, counts only if no plain directory follows it.
func partitionsOf(file string) (fields []textinput.Field) {
	for segment := range strings.SplitSeq(path.Dir(file), "/") {
		if name, value, ok := strings.Cut(segment, "="); ok && name != "" {
			if value == runstate.NullFolder {
				value = ""
			}
			fields = append(fields, textinput.Field{Name: unescape(name), Value: unescape(value)})
		} else {
			fields = slices.DeleteFunc(fields, func(f textinput.Field) bool { return !plainName.MatchString(f.Name) })
		}
	}
	return fields
}

var plainName = regexp.MustCompile(`^[\pL\pN_ -]+$`)

// unescape decodes %XX. Text that was evidently not escaped, such as 50%, is returned as it is.
func unescape(text string) string {
	if plain, err := url.PathUnescape(text); err == nil && utf8.ValidString(plain) {
		return plain
	}
	return text
}

// partitionValue returns a file's innermost value for a partition column. "" is NULL.
func partitionValue(file, name string) (value string) {
	for _, f := range partitionsOf(file) {
		if strings.EqualFold(f.Name, name) {
			value = f.Value
		}
	}
	return value
}

func containsFold(names []string, name string) bool {
	return slices.ContainsFunc(names, func(n string) bool { return strings.EqualFold(n, name) })
}

// findPartitions returns the columns to read from paths. A column stored in the first file of
// sample takes precedence over a directory of the same name.
func (s *fileSource) findPartitions(ctx context.Context, sample []file) (names []string, err error) {
	src := s.plan.Source
	if src.Hive != nil && !*src.Hive || !src.Traits().Files {
		return nil, nil
	}
	declared := s.declared()
	for _, f := range s.print.Files {
		for _, p := range partitionsOf(strings.TrimPrefix(f.Path, src.WorkDir+"/")) {
			isDeclared := containsFold(declared, p.Name) || slices.Contains(declared, src.ConvertName(p.Name))
			if !containsFold(names, p.Name) && (s.plan.Infer && len(declared) == 0 || s.passthrough() || isDeclared) {
				names = append(names, p.Name)
			}
		}
	}
	if len(names) == 0 {
		return nil, nil
	}
	if len(sample) == 0 { // every file is ignored
		sample = s.print.Files
	}
	var stored []column
	switch l := s.layout.(type) {
	case text:
		if _, ok := l.format.(textinput.Extender); !ok {
			return nil, nil
		}
		stored, err = l.storedColumns(ctx, sample)
		if l.positional() && !s.plan.Infer && len(declared) > 0 && len(stored) >= len(declared) {
			return nil, err // every declared column has a field
		}
	case table:
		stored, err = l.storedColumns(ctx, sample[0])
	}
	return slices.DeleteFunc(names, func(name string) bool {
		return slices.ContainsFunc(stored, func(c column) bool { return strings.EqualFold(strings.TrimSpace(c.Name), name) })
	}), err
}

// checkMixedPartitions fails if the last file stores other partition columns than the first, as happens
// when a table's writer is replaced. Sampling every file would double the cost of small ones.
func (s *fileSource) checkMixedPartitions(ctx context.Context, files []file, first []string) error {
	if len(files) < 2 {
		return nil
	}
	reversed := slices.Clone(files)
	slices.Reverse(reversed)
	last, err := s.findPartitions(ctx, reversed)
	if err != nil {
		return nil // reported when the file is read
	}
	for _, name := range slices.Concat(first, last) {
		if slices.Contains(first, name) != slices.Contains(last, name) {
			return stage.Refuse(fmt.Errorf("only one of %s and %s stores the partition column %s; export the files with and without it separately",
				files[0].Path, reversed[0].Path, name))
		}
	}
	return nil
}

// positional reports whether fields are matched to columns by position.
func (t text) positional() bool {
	header := t.plan.Source.Options["header"]
	return header == false || header == "false"
}

// storedColumns samples the first file that has columns. Reading it reports any invalid data.
func (t text) storedColumns(ctx context.Context, files []file) ([]column, error) {
	sampler := t.format.(format.Inferrer).NewSampler()
	for _, f := range files {
		_, err := t.sample(ctx, f, sampler, plan.DefaultSampleRows)
		if _, invalid := errors.AsType[*format.DataError](err); err != nil && !invalid {
			return nil, err
		}
		if columns := sampler.Columns(); len(columns) > 0 {
			return columns, nil
		}
	}
	return nil, nil
}

func (t table) storedColumns(ctx context.Context, f file) ([]column, error) {
	opened, closer, err := t.openTable(ctx, f)
	if err != nil {
		return nil, err
	}
	return opened.Columns(), closer.Close()
}

// inferPartitions types the partition columns from all paths. Fractions stay strings, because
// version=1.1 and version=1.10 are different partitions.
func (s *fileSource) inferPartitions() (columns []column) {
	if s.print.Partitions != nil {
		return s.print.Partitions
	}
	for _, name := range s.plan.Source.Detected.Partitions {
		var guess format.Guess
		for _, f := range s.print.Files {
			if value := partitionValue(f.Path, name); value != "" {
				guess.Add([]byte(value))
			}
		}
		t := guess.Type()
		if t.Kind == columnar.Decimal || t.Kind == columnar.Float64 {
			t = columnar.Type{Kind: columnar.String}
		}
		columns = append(columns, column{Name: name, Type: t})
	}
	return columns
}

// partitionFields returns the fields that passthrough adds to each record of a file.
func (s *fileSource) partitionFields(file string) (fields []textinput.Field) {
	for _, c := range s.partitionColumns() {
		fields = append(fields, textinput.Field{Name: c.Name, Value: partitionValue(file, c.Name), Literal: c.Type.Kind == columnar.Int64})
	}
	return fields
}

// extendHead adds the partition columns to the header that passthrough writes.
func (s *fileSource) extendHead(head []byte) ([]byte, error) {
	t, ok := s.layout.(text)
	if !ok || len(head) == 0 || !s.passthrough() || len(s.plan.Source.Detected.Partitions) == 0 {
		return head, nil
	}
	t, err := t.in(t.firstWithText())
	if err != nil {
		return nil, err
	}
	var names []textinput.Field
	for _, name := range s.plan.Source.Detected.Partitions {
		names = append(names, textinput.Field{Name: name, Value: name})
	}
	return t.format.(textinput.Extender).Extend(nil, head, names)
}

// projection is a plan.Projection that takes partition columns from the path.
type projection struct {
	Read    *columnar.Schema // the columns to read from the file
	spelled *columnar.Schema // and those to read again, or nil

	full      *plan.Projection
	inputs    []column // of full
	partition []bool   // by input
	batch     columnar.Batch
}

func newProjection(p plan.Plan) (*projection, error) {
	full, err := p.Projection()
	if err != nil {
		return nil, err
	}
	pr := &projection{full: full}
	pr.Read = pr.addInputs(full.Read, p.Source.Detected.Partitions)
	if full.Spelled != nil {
		pr.spelled = pr.addInputs(full.Spelled, p.Source.Detected.Partitions)
	}
	return pr, nil
}

// addInputs appends the columns of a schema to the inputs, and returns those that are in the file.
func (pr *projection) addInputs(schema *columnar.Schema, partitions []string) *columnar.Schema {
	stored := new(*schema)
	stored.Columns = nil
	for _, c := range schema.Columns {
		partition := containsFold(partitions, c.Name)
		pr.inputs = append(pr.inputs, c)
		pr.partition = append(pr.partition, partition)
		if !partition {
			stored.Columns = append(stored.Columns, c)
		}
	}
	return stored
}

// Apply is like plan.Projection.Apply.
func (pr *projection) Apply(in, out *columnar.Batch, at plan.Position) error {
	if len(pr.Read.Columns) == len(pr.full.Read.Columns) {
		return pr.full.Apply(in, out, at)
	}
	b, stored := &pr.batch, in.Columns
	b.Rows, b.Data = in.Rows, in.Data
	if b.Columns == nil {
		b.Columns = make([]columnar.Vector, len(pr.partition))
	}
	for i, c := range pr.inputs {
		if !pr.partition[i] {
			b.Columns[i], stored = stored[0], stored[1:]
			continue
		}
		value := partitionValue(at.Path, c.Name)
		if err := fill(b, &b.Columns[i], c, []byte(value)); err != nil {
			return &format.DataError{File: at.Path, Offset: format.Unplaced, Column: c.Name, Value: value, Reason: advice.Plain(err.Error()),
				Advice: advice.Plain("rename the partition directory, or declare the column as a nullable string")}
		}
	}
	err := pr.full.Apply(b, out, at)
	in.Data = b.Data
	return err
}

// fill sets every row of v, a vector of b, to one value.
func fill(b *columnar.Batch, v *columnar.Vector, c column, value []byte) error {
	switch {
	case len(value) == 0 && c.Required:
		return errors.New("is NULL, but the column is required")
	case c.Type.Kind.Nested() || c.Type.Kind == columnar.JSON:
		return errors.New("cannot be read as " + c.Type.String())
	}
	v.Reset(c.Type)
	span := columnar.Span{Off: uint32(len(b.Data)), Len: uint32(len(value))}
	b.Data = append(b.Data, value...)
	for range b.Rows {
		if len(value) == 0 {
			v.Null()
		} else if c.Type.Kind.Spans() {
			v.AddSpan(span)
		} else if err := v.Parse(c.Type, value); err != nil {
			return err
		}
	}
	return nil
}
