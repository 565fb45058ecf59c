//go:build !slim

package iceberg

import (
	"context"
	"slices"
	"strings"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/widen"
	"github.com/clinkctl/clinkctl/stage"
)

// Definition implements features.Redefiner.
func (c connector) Definition(ctx context.Context, at stage.Place) (d features.Definition, err error) {
	s, _, err := c.settingsOf(at)
	if err != nil {
		return d, err
	}

	isNullable := func(name string) bool { return !slices.Contains(s.required, name) }
	if !slices.ContainsFunc(s.key, isNullable) {
		d.Key = s.key
	}

	t, err := c.existing(ctx, at)
	if t == nil {
		return d, err
	}

	d.Created = t.Properties()[createdProperty] == "true"
	d.CaseSensitive = true
	d.Columns = describeSchema(t.Schema())
	d.NotNull = s.required
	fields := t.Schema().Fields()
	for _, f := range fields {
		if strings.Contains(f.Doc, features.InferredComment) {
			d.Inferred = append(d.Inferred, f.Name)
		}
	}

	b := builderFor(t.Metadata())
	d.Fit = func(i int, c columnar.Column) features.Fit {
		fit, _ := b.fit(fields[i], c)
		return fit
	}
	return d, err
}

// builderFor returns a builder whose field IDs the table has never used.
func builderFor(m table.Metadata) schemaBuilder {
	return schemaBuilder{lastID: m.LastColumnID(), nanos: m.Version() >= 3}
}

// fit compares a field with a new one for c. If the field needs a promotion, it also returns that type.
func (b schemaBuilder) fit(own iceberg.NestedField, c columnar.Column) (_ features.Fit, promoted iceberg.Type) {
	wanted, err := b.tableType(c.Type)
	if err != nil || sameType(own.Type, wanted) { // the load reports a type that Iceberg lacks
		return features.Fit{}, nil
	}

	fit := features.Fit{Wanted: wanted.String()}
	stored, err := columnOf(own)
	if err == nil {
		_, err = columnar.NewCaster(c, columnar.Column{Type: stored.Type}) // the default cast changes no value
	}
	if err == nil {
		fit.Holds = true
		return fit, nil
	}

	if both, ok := widen.Number(stored.Type, c.Type); ok && both.Precision <= columnar.MaxPrecision {
		if t, err := b.tableType(both); err == nil && canPromote(own.Type, t) {
			return fit, t
		}
	}
	fit.Fixed = true
	return fit, nil
}

// sameType ignores the IDs and the optionality of nested fields.
func sameType(a, b iceberg.Type) bool { return sparkType(a) == sparkType(b) }

// canPromote reports whether a field can change its type and keep its ID. The library would also allow
// changes that the specification does not, such as string to binary.
func canPromote(from, to iceberg.Type) bool {
	switch from.(type) {
	case iceberg.Int32Type, iceberg.Float32Type, iceberg.DecimalType:
		_, err := iceberg.PromoteType(from, to)
		return err == nil
	}
	return false
}
