package mysql

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// valuesPerLookup keeps a query within the memory of the server's range optimizer, beyond which it
// would scan the table.
const valuesPerLookup = 1000

// A mirror's keys have their instants in UTC, and may have dates that the session's mode rejects.
const (
	beginLookups = "SET @clinkctl_zone = @@time_zone, @clinkctl_mode = @@sql_mode, SESSION time_zone = '+00:00', sql_mode = 'ALLOW_INVALID_DATES'"
	endLookups   = "SET SESSION time_zone = @clinkctl_zone, sql_mode = @clinkctl_mode"
)

// Missing implements changerows.Slicer. The server finds the rows that its collations take for equal,
// and their keys are then compared byte for byte.
func (s slicer) Missing(ctx context.Context, key []sqldb.Field, keys [][][]byte) (missing [][][]byte, err error) {
	l, err := s.newLookup(key)
	if err != nil {
		return nil, err
	}

	if err := l.db.Exec(ctx, beginLookups); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, l.db.Exec(ctx, endLookups)) }()

	for some := range slices.Chunk(keys, valuesPerLookup/len(key)) {
		absent, err := l.missing(ctx, some)
		if err != nil {
			return nil, err
		}
		missing = append(missing, absent...)
	}
	return missing, nil
}

// lookup finds a table's rows by a unique key.
type lookup struct {
	db       *database
	table    sqldb.Relation
	key      []sqldb.Field
	names    []string // the quoted columns
	operands []string // for each column, the SQL that gives a parameter its type
	scratch  columnar.Vector
}

func (s slicer) newLookup(key []sqldb.Field) (*lookup, error) {
	l := &lookup{db: s.db(), table: s.Relation, key: key}
	if s.UniqueKey() == nil {
		l.table = byPrimaryKey(l.table)
	}

	for _, f := range key {
		column, usable := l.db.keyColumn(s.column(f.Name))
		if !usable {
			return nil, fmt.Errorf("the key column %s has a type that cannot be looked up%.0w", f.Name, features.ErrUnsearchable)
		}

		// Unlike a boundary, a mirror's text is UTF-8 whatever the column's character set is.
		if f.Type.Kind == columnar.String {
			column.Value = strings.Replace(column.Value, fromHex, "CONVERT("+fromHex+" USING utf8mb4)", 1)
		}
		l.names = append(l.names, sqldb.MySQL.Quote(f.Name))
		l.operands = append(l.operands, column.Value)
	}
	return l, nil
}

// missing returns those of some keys that no row has.
func (l *lookup) missing(ctx context.Context, keys [][][]byte) (missing [][][]byte, _ error) {
	var identities, args []string
	for _, key := range keys {
		identity, values, fits := l.canonical(key)
		if !fits {
			return nil, fmt.Errorf("one of their keys does not fit the source's type%.0w", features.ErrUnsearchable)
		}
		identities = append(identities, identity)

		for i, value := range values {
			if strings.Contains(l.operands[i], fromHex) {
				value = hex.AppendEncode(nil, value)
			}
			args = append(args, string(value))
		}
	}

	rows, err := l.db.Conn.Query(ctx, l.table.Where(l.condition(len(keys))).Select(l.names...), args...)
	if err != nil {
		return nil, err
	}
	found := map[string]bool{}
	for _, row := range rows.Rows {
		identity, _, _ := l.canonical(sqldb.BoundOf(row))
		found[identity] = true
	}

	for i, key := range keys {
		if !found[identities[i]] {
			missing = append(missing, key)
		}
	}
	return missing, nil
}

// condition returns the SQL for the rows that have one of n keys.
func (l *lookup) condition(n int) string {
	if len(l.key) == 1 {
		return l.names[0] + " IN (" + strings.Join(slices.Repeat(l.operands, n), ", ") + ")"
	}

	var equal []string
	for i, name := range l.names {
		equal = append(equal, name+" = "+l.operands[i])
	}
	return strings.Join(slices.Repeat([]string{strings.Join(equal, " AND ")}, n), " OR ")
}

// anyDate matches MySQL's dates and times, even such as 0000-00-00, which a MySQL mirror can hold too.
var anyDate = regexp.MustCompile(`^\d{4}-\d\d-\d\d( \d\d:\d\d:\d\d(\.\d+)?)?$`)

// canonical returns a key's values in a form that is the same at the source and at a mirror, and their
// encoding as a map key. It reports whether the columns can have such values.
func (l *lookup) canonical(key [][]byte) (identity string, values [][]byte, fits bool) {
	var encoded []byte
	for i, text := range key {
		value, err := changerows.Canonical(&l.scratch, l.key[i].Type, text)
		if err != nil {
			if !anyDate.Match(text) {
				return "", nil, false
			}
			value = text
		}

		values = append(values, value)
		encoded = sqldb.AppendCell(encoded, value)
	}
	return string(encoded), values, true
}
