package cassandra

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	gocql "github.com/apache/cassandra-gocql-driver/v2"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

const (
	maxKeyBytes = 65_000
	maxRowBytes = 15 << 20 // below the default max_mutation_size
)

type column struct {
	name, kind, declared string // as in system_schema.columns
	info                 gocql.TypeInfo
}

func (c *column) inPartitionKey() bool { return c.kind == "partition_key" }
func (c *column) inKey() bool          { return c.inPartitionKey() || c.kind == "clustering" }

func filter(columns []*column, keep func(*column) bool) []*column {
	return slices.DeleteFunc(slices.Clone(columns), func(c *column) bool { return !keep(c) })
}

func columnList(columns []*column) string {
	return upsert.Join(columns, ", ", func(_ int, c *column) string { return quoteName(c.name) })
}

func where(columns []*column, comparison string) string {
	return " WHERE " + upsert.Join(columns, " AND ", func(_ int, c *column) string { return quoteName(c.name) + comparison })
}

// columns returns a table's columns without their info, or nil if it does not exist.
func (s *store) columns(ctx context.Context, table string) (columns []*column, err error) {
	type columnRow struct{ ColumnName, Kind, Type string }
	rows, err := dbconn.Collect[columnRow](s.system(ctx,
		"SELECT column_name, kind, type FROM system_schema.columns WHERE keyspace_name = ? AND table_name = ?", s.keyspace, table))
	for _, row := range rows {
		columns = append(columns, &column{name: row.ColumnName, kind: row.Kind, declared: row.Type})
	}
	if len(columns) > 0 {
		s.awaitTable(ctx, quoteName(s.keyspace)+"."+quoteName(table), columns)
	}
	return columns, err
}

// awaitTable waits briefly for a table that is being created, whose columns are listed before it can be used.
func (s *store) awaitTable(ctx context.Context, table string, columns []*column) {
	absent := func(err error) bool { return hasCode(err, gocql.ErrCodeInvalid) }
	policy := retry.Policy{Backoff: retry.Exponential(10*time.Millisecond, time.Second), Timeout: 5 * time.Second, Retryable: absent}
	_ = policy.Do(ctx, func() error { return s.exec(ctx, "SELECT count(*) FROM "+noRowsOf(table, columns)) }) // the next request reports any error
}

// noRowsOf returns a table's name and a condition that matches nothing.
func noRowsOf(table string, columns []*column) string {
	return table + where(filter(columns, (*column).inPartitionKey), " IN ()")
}

func (s *store) missing() error {
	return stage.Refuse(cause.MissingTable.Mark(advice.Errorf("table %s does not exist; create it, or use %s", s.name, advice.Flags("--create-table"))))
}

// match returns the table's column for each source column.
func (s *store) match(ctx context.Context, all []*column, source []columnar.Column) ([]*column, error) {
	if all == nil {
		return nil, s.missing()
	}
	matched, err := upsert.Match(s.name, all, func(c *column) string { return c.name }, source)
	if len(matched) == 0 {
		return nil, err
	}
	return matched, request(ctx, func() error {
		statement, err := s.session.StatementMetadata(ctx, "SELECT "+columnList(matched)+" FROM "+s.name, "")
		for i, c := range statement.ResultColumns {
			matched[i].info = c.TypeInfo
		}
		return err
	})
}

// sourceColumns implements stage.Backend.Columns.
func sourceColumns(ctx context.Context, at stage.Place, inferred []columnar.Column) ([]columnar.Column, error) {
	s, err := connect(ctx, at)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	all, err := s.columns(ctx, s.bareName)
	if err != nil || all == nil {
		return nil, err
	}
	matched, err := s.match(ctx, all, inferred)
	for i, c := range matched {
		inferred[i] = columnar.Column{Name: inferred[i].Name, Type: inferred[i].Type}
		if kind, ok := sourceKinds[c.declared]; ok && !inferred[i].Type.Kind.Nested() {
			inferred[i].Type = columnar.Type{Kind: kind}
		}
	}
	return inferred, err
}

// sourceKinds has the types for which a text source is not parsed as inferred.
var sourceKinds = map[string]columnar.Kind{
	"text": columnar.String, "ascii": columnar.String, "boolean": columnar.Bool, "float": columnar.Float32, "double": columnar.Float64,
	"tinyint": columnar.Int8, "smallint": columnar.Int16, "int": columnar.Int32, "bigint": columnar.Int64,
}

var cqlTypes = map[columnar.Kind]string{
	columnar.Bool: "boolean", columnar.Int8: "tinyint", columnar.Int16: "smallint", columnar.Int32: "int", columnar.Int64: "bigint",
	columnar.Uint8: "smallint", columnar.Uint16: "int", columnar.Uint32: "bigint", columnar.Uint64: "varint",
	columnar.Float32: "float", columnar.Float64: "double", columnar.Decimal: "decimal", columnar.Binary: "blob", columnar.UUID: "uuid",
	columnar.Date: "date", columnar.Time: "time", columnar.Timestamp: "timestamp", columnar.TimestampTZ: "timestamp",
}

// cqlType returns the type of a new column. Collections are frozen, so that an empty one differs
// from NULL and replacing one leaves no tombstone.
func cqlType(t columnar.Type) string {
	switch {
	case t.Map:
		entry := t.Fields[0].Type.Fields
		return "frozen<map<" + cqlType(entry[0].Type) + ", " + cqlType(entry[1].Type) + ">>"
	case t.Kind == columnar.List:
		return "frozen<list<" + cqlType(t.Fields[0].Type) + ">>"
	}
	return cmp.Or(cqlTypes[t.Kind.Micros()], "text")
}

func (s *store) createTable(source upsert.Source) string {
	definitions := upsert.Join(source.Columns, ", ", func(i int, c columnar.Column) string {
		if c.Type.Kind.Nested() && slices.Contains(source.Key, i) {
			return quoteName(c.Name) + " text"
		}
		return quoteName(c.Name) + " " + cqlType(c.Type)
	})
	partition := upsert.Join(s.PrimaryKey[:s.partitionColumns], ", ", func(_ int, name string) string { return quoteName(name) })
	clustering := upsert.Join(s.PrimaryKey[s.partitionColumns:], "", func(_ int, name string) string { return ", " + quoteName(name) })
	return fmt.Sprintf("CREATE TABLE IF NOT EXISTS %s (%s, PRIMARY KEY ((%s)%s))", s.name, definitions, partition, clustering) + inferredOption(source.Columns)
}

func (s *store) Layout(ctx context.Context, source upsert.Source, create bool) (l upsert.Layout, err error) {
	all, err := s.columns(ctx, s.bareName)
	if err == nil && all == nil && create {
		if err := s.exec(ctx, s.createTable(source)); err != nil {
			return l, fmt.Errorf("create table %s: %w", s.name, err)
		}
		all, err = s.columns(ctx, s.bareName)
	}
	if err != nil {
		return l, err
	}
	matched, err := s.match(ctx, all, source.Columns)
	if err != nil {
		return l, err
	}
	keepsScale, err := s.keepsScale(ctx, all)
	if err != nil {
		return l, err
	}
	fields := make([]upsert.Field, len(matched))
	for i, c := range matched {
		e := s.encoder
		if from := source.Columns[i]; features.IsDecimalText(from) && !from.Type.Kind.Nested() {
			e.from = columnar.Decimal
		}
		fields[i] = e.field(c, c.inPartitionKey() && len(filter(all, (*column).inPartitionKey)) == 1, keepsScale && source.Columns[i].Type.Kind.Spans())
	}
	l = source.Layout(fields)
	l.Check = checkSize
	return l, errors.Join(s.checkDefinition(all, matched, source.Key), s.checkPermissions(ctx, s.name, all))
}

func checkSize(op upsert.Op) error {
	if len(op.Key) > maxKeyBytes || len(op.Values) > maxRowBytes {
		return fmt.Errorf("the key has %d bytes and the row %d, but the limits are %d and %d; shorten the values", len(op.Key), len(op.Values), maxKeyBytes, maxRowBytes)
	}
	return nil
}

// checkDefinition returns every reason why upserts into the table would not converge.
func (s *store) checkDefinition(all, exported []*column, key []int) error {
	var problems []error
	if want := filter(all, (*column).inKey); len(want) != len(key) || slices.ContainsFunc(key, func(i int) bool { return !exported[i].inKey() }) {
		problems = append(problems, fmt.Errorf("the primary key of %s consists of %s; give exactly those as --primary-key", s.name, columnList(want)))
	}
	if slices.ContainsFunc(all, func(c *column) bool { return c.declared == "counter" }) {
		problems = append(problems, fmt.Errorf("table %s has counters, which a replay would add again; use bigint", s.name))
	}
	for _, c := range exported {
		switch {
		case c.kind == "static":
			problems = append(problems, fmt.Errorf("column %q is static, so it does not belong to one key; leave it out of the export", c.name))
		// The driver splits a tuple column into several.
		case !supported(c.info) || c.info.Type() == gocql.TypeTuple || c.inKey() && children(c.info) != nil:
			problems = append(problems, fmt.Errorf("%s column %q has the unsupported type %s; change it, or leave the column out", c.kind, c.name, c.declared))
		}
	}
	return stage.Refuse(errors.Join(problems...))
}
