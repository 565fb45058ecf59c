package mysql

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/stage"
)

const (
	// valuesPerSelect keeps a SELECT within the memory of the server's range optimizer, beyond which it
	// would scan the table. MariaDB also turns a list of 1,000 values into a join.
	valuesPerSelect = 500

	// A query combines several SELECTs with UNION ALL to save round trips. It takes no further one after
	// keyBytesPerQuery, so that long keys stay within max_allowed_packet.
	selectsPerQuery  = 10
	keyBytesPerQuery = 256 << 10
)

// A mirror's keys have their instants in UTC, and may have dates that the session's mode rejects.
const (
	beginLookups = "SET @clinkctl_zone = @@time_zone, @clinkctl_mode = @@sql_mode, SESSION time_zone = '+00:00', sql_mode = 'ALLOW_INVALID_DATES'"
	endLookups   = "SET SESSION time_zone = @clinkctl_zone, sql_mode = @clinkctl_mode"
)

// Missing implements changerows.Slicer. The server finds the rows that its collations take for equal,
// and their keys are then compared byte for byte.
func (s slicer) Missing(ctx context.Context, key []sqldb.Field, keys [][][]byte) ([][][]byte, error) {
	var scratch columnar.Vector
	identity := func(texts [][]byte) string {
		var encoded []byte
		for i, text := range texts {
			value, _ := canonicalKey(&scratch, key[i], text) // Reread rejects the keys that do not fit
			encoded = sqldb.AppendCell(encoded, value)
		}
		return string(encoded)
	}

	found := map[string]bool{}
	if err := s.Reread(ctx, key, keys, key, func(row [][]byte) { found[identity(row)] = true }); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(keys, func(texts [][]byte) bool { return found[identity(texts)] }), nil
}

// Reread implements changerows.Rereader.
func (s slicer) Reread(ctx context.Context, key []sqldb.Field, keys [][][]byte, fields []sqldb.Field, visit func([][]byte)) error {
	l, err := s.newLookup(key)
	if err != nil {
		return err
	}

	// A UNION changes some types, such as ENUM, but none that a key can have.
	selects := selectsPerQuery
	for _, f := range fields {
		if _, isKeyType := l.db.keyColumn(s.column(f.Name)); !isKeyType {
			selects = 1
		}
	}

	// An error ends the window, and with it the session.
	if err := l.db.Exec(ctx, beginLookups); err != nil {
		return err
	}
	for len(keys) > 0 {
		n := l.keysInQuery(keys, selects)
		if err := l.read(ctx, keys[:n], fields, visit); err != nil {
			return err
		}
		keys = keys[n:]
	}
	return l.db.Exec(ctx, endLookups)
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
			return nil, cause.Tag(fmt.Errorf("the key column %s has a type that cannot be looked up", f.Name), stage.ErrUnsearchable)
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

func (l *lookup) keysPerSelect() int { return valuesPerSelect / len(l.key) }

// keysInQuery returns how many of the first keys fit into a query of at most so many SELECTs.
func (l *lookup) keysInQuery(keys [][][]byte, selects int) int {
	keys = keys[:min(len(keys), selects*l.keysPerSelect())]

	size := 0
	for i, key := range keys {
		startsSelect := i%l.keysPerSelect() == 0
		if startsSelect && size >= keyBytesPerQuery {
			return i
		}
		for _, text := range key {
			size += len(text)
		}
	}
	return len(keys)
}

// read visits some fields of the rows with the given keys, in one query.
func (l *lookup) read(ctx context.Context, keys [][][]byte, fields []sqldb.Field, visit func([][]byte)) error {
	args, err := l.arguments(keys)
	if err != nil {
		return err
	}
	var list []string
	for _, f := range fields {
		list = append(list, l.db.expression(f))
	}

	var selects []string
	for some := range slices.Chunk(keys, l.keysPerSelect()) {
		selects = append(selects, l.table.Where(l.condition(len(some))).Select(list...))
	}

	result, err := l.db.Start(ctx, strings.Join(selects, " UNION ALL "), args...)
	if err != nil {
		return err
	}
	defer result.Close()

	for {
		err := result.Next(result.Values)
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return dbconn.Classify(err)
		}

		row := make([][]byte, len(fields))
		for i, value := range result.Values {
			if value != nil {
				row[i] = dbconn.AppendValue([]byte{}, value)
			}
		}
		visit(row)
	}
}

// arguments returns the parameters of the condition for some keys.
func (l *lookup) arguments(keys [][][]byte) (args []string, _ error) {
	for _, key := range keys {
		for i, text := range key {
			value, fits := canonicalKey(&l.scratch, l.key[i], text)
			if !fits {
				return nil, cause.Tag(errors.New("one of their keys does not fit the source's type"), stage.ErrUnsearchable)
			}

			if strings.Contains(l.operands[i], fromHex) {
				value = hex.AppendEncode(nil, value)
			}
			args = append(args, string(value))
		}
	}
	return args, nil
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

// canonicalKey returns a value of a key's column in a form that is the same at the source and at a
// mirror. It reports whether the column can have such a value.
func canonicalKey(scratch *columnar.Vector, f sqldb.Field, text []byte) (_ []byte, fits bool) {
	value, err := changerows.Canonical(scratch, f.Type, text)
	if err != nil {
		return text, anyDate.Match(text)
	}
	return value, true
}
