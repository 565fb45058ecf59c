//go:build !slim

package iceberg

import (
	"context"
	"slices"

	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
)

var _ features.ReaderAdvisor = connector{}

// Unreadable implements features.ReaderAdvisor. Spark rejects every query on a table that has a time or
// a nanosecond timestamp anywhere in its schema.
func (c connector) Unreadable(ctx context.Context, at stage.Place, column columnar.Column, adds bool) (string, columnar.Type) {
	if forSpark(column.Type, true).Equal(column.Type) {
		return "", column.Type
	}
	s, _, err := c.settingsOf(at)
	if err != nil {
		return "", column.Type
	}

	// The column's type is still open only if the run creates the table or adds the column.
	creates := s.create
	nanos := s.properties[table.PropertyFormatVersion] == "3"
	t, err := c.existing(ctx, at)
	if t != nil {
		_, exists := findField(t.Schema().Fields(), column.Name)
		creates = adds && !exists
		nanos = t.Metadata().Version() >= 3
	}

	instead := forSpark(column.Type, nanos)
	if err != nil || !creates || instead.Equal(column.Type) {
		return "", column.Type
	}
	return "Spark", instead
}

// forSpark replaces the types that Spark lacks with strings. Unless nanos is set, the table stores
// nanosecond timestamps as microseconds.
func forSpark(t columnar.Type, nanos bool) columnar.Type {
	isTime := t.Kind.Micros() == columnar.Time
	storedAsNanos := nanos && t.Kind.IsNanos()
	if isTime || storedAsNanos {
		return columnar.Type{Kind: columnar.String}
	}
	t.Fields = slices.Clone(t.Fields)
	for i, f := range t.Fields {
		t.Fields[i].Type = forSpark(f.Type, nanos)
	}
	return t
}
