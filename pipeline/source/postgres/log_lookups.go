package postgres

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/stage"
)

// keyList is the SQL for a list of keys, which is the relation k with one text column for each of the key's.
type keyList struct {
	from   string   // the relation
	args   []string // its parameters
	texts  []string // its columns
	values []string // the same, as the types of the table's columns
	match  string   // the condition for the row t to have the key k
}

func (s slicer) newKeyList(key []sqldb.Field, keys [][][]byte) (l keyList) {
	var arrays, names, equal []string
	for i, f := range key {
		column := s.root.Columns[s.state.column(f.Name)]
		arrays = append(arrays, fmt.Sprintf("$%d::text[]", i+1))
		names = append(names, fmt.Sprintf("c%d", i))

		l.args = append(l.args, textArray(keys, i))
		l.texts = append(l.texts, "k."+names[i])
		l.values = append(l.values, l.texts[i]+"::"+column.TypeName)
		equal = append(equal, "t."+sqldb.Postgres.Quote(f.Name)+" = "+l.values[i])
	}

	l.from = fmt.Sprintf("unnest(%s) k(%s)", strings.Join(arrays, ", "), strings.Join(names, ", "))
	l.match = strings.Join(equal, " AND ")
	return l
}

var elementEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// textArray returns one column of some rows as the text of a SQL array.
func textArray(rows [][][]byte, column int) string {
	elements := make([]string, len(rows))
	for i, row := range rows {
		elements[i] = `"` + elementEscapes.Replace(string(row[column])) + `"`
	}
	return arrayOf(elements)
}

// Reread implements changerows.Rereader.
func (s slicer) Reread(ctx context.Context, key []sqldb.Field, keys [][][]byte, fields []sqldb.Field, visit func([][]byte)) error {
	// A row may have moved to a new partition. It must wait for that one's copy, because the job would
	// not see its next change.
	var followedLeaves []string
	for _, leaf := range s.leaves {
		if !slices.Contains(s.copied, leaf.OID) {
			followedLeaves = append(followedLeaves, leaf.OID)
		}
	}

	var columns []string
	for _, f := range fields {
		columns = append(columns, "t."+sqldb.Postgres.Quote(f.Name))
	}

	// OFFSET makes the server look up each key, instead of joining with the whole table.
	list := s.newKeyList(key, keys)
	rows := s.aliased().Where(inLeaves(followedLeaves)).Where(list.match)
	query := "SELECT found.* FROM " + list.from + ", LATERAL (" + rows.Select(columns...) + " OFFSET 0) found"
	return s.lookUp(ctx, query, list.args, visit)
}

// Missing implements changerows.Slicer.
func (s slicer) Missing(ctx context.Context, key []sqldb.Field, keys [][][]byte) (missing [][][]byte, _ error) {
	for _, values := range keys {
		for i, f := range key {
			switch f.Type.Kind {
			case columnar.Binary:
				values[i] = hex.AppendEncode([]byte(`\x`), values[i])
			case columnar.TimestampTZ: // the session may have any time zone
				values[i] = append(values[i], "+00"...)
			}
		}
	}

	// Different strings can be equal here, as in citext, and yet be two keys at the mirror.
	list := s.newKeyList(key, keys)
	rows := s.aliased().Where(list.match)
	outputs := slices.Clone(list.values)
	for i, f := range key {
		if f.Type.Kind == columnar.String {
			rows = rows.Where(fmt.Sprintf(`concat(t.%s) COLLATE "C" = %s`, sqldb.Postgres.Quote(f.Name), list.texts[i]))
			outputs[i] = list.texts[i]
		}
	}

	query := fmt.Sprintf("SELECT %s FROM %s WHERE NOT EXISTS (%s OFFSET 0)", strings.Join(outputs, ", "), list.from, rows.Select())
	err := s.lookUp(ctx, query, list.args, func(row [][]byte) {
		var kept [][]byte
		for _, text := range row {
			kept = append(kept, append([]byte{}, text...))
		}
		missing = append(missing, kept)
	})

	const dataException, violatedDomain = "22", "23"
	if code := errorCode(err); strings.HasPrefix(code, dataException) || strings.HasPrefix(code, violatedDomain) {
		return nil, cause.Tag(errors.New("one of their keys does not fit the source's type"), stage.ErrUnsearchable)
	}
	return missing, err
}

// lookUp visits the rows of a query in the snapshot. They come as text, as they do in the log.
func (s slicer) lookUp(ctx context.Context, query string, args []string, visit func(row [][]byte)) error {
	if err := s.prepareLeader(ctx); err != nil {
		return err
	}

	result := start(ctx, s.leader().leader, query, args, nil)
	for result.NextRow() {
		visit(result.Values())
	}
	_, err := result.Close()
	return dbconn.Classify(err)
}
