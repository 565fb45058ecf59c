package features

import (
	"context"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/stage"
)

// KeyReader is a stage.Tables whose tables can have unique indexes, or an order of key columns, that
// Describe does not show.
type KeyReader interface {
	// Keys returns the keys of a table. It modifies nothing.
	Keys(ctx context.Context, at stage.Place) (Keys, error)
}

// Keys lists the columns by which a table can be upserted.
type Keys struct {
	Exists  bool       // the table exists
	Primary []string   // in key order; nil if it has no primary key
	Unique  [][]string // the other unique indexes that an upsert can use
}

// Has reports whether one of the keys consists of exactly these columns, in any order and case.
func (k Keys) Has(columns []string) bool {
	isSame := func(key []string) bool { return len(key) == len(columns) && HasColumns(key, columns) }
	return isSame(k.Primary) || slices.ContainsFunc(k.Unique, isSame)
}

// HasColumns reports whether a key includes all of the columns, in any case.
func HasColumns(key, columns []string) bool {
	for _, column := range columns {
		if !slices.ContainsFunc(key, func(name string) bool { return strings.EqualFold(name, column) }) {
			return false
		}
	}
	return true
}

// KeysOf returns the keys of a table. Without a KeyReader, that is only its primary key, in the order
// of the table's columns.
func KeysOf(ctx context.Context, tables stage.Tables, at stage.Place) (Keys, error) {
	if reader, ok := tables.(KeyReader); ok {
		return reader.Keys(ctx, at)
	}

	columns, err := tables.Describe(ctx, at)
	keys := Keys{Exists: columns != nil}
	for _, c := range columns {
		if c.Key {
			keys.Primary = append(keys.Primary, c.Name)
		}
	}
	return keys, err
}
