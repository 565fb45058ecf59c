package mysql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// table implements upsert.SQLTable.
type table struct {
	*store
	key, values []*column
	traits      upsert.Traits

	mayMerge  bool // ON DUPLICATE KEY can match only by the key
	mayUpdate bool // the user can lock and update rows
	separate  bool // ON DUPLICATE KEY would fail, use up a number or ignore the version

	preparer session
	prepared map[[2]int]*sql.Stmt // by operation and rows
	args     []any
}

func (s *store) Table(ctx context.Context, names upsert.Columns) (upsert.Table, error) {
	all, err := s.columns(ctx)
	if err != nil {
		return nil, err
	}
	matched, err := s.match(all, names.All())
	if err != nil {
		return nil, err
	}
	t := &table{
		store:    s,
		key:      matched[:len(names.Key)],
		values:   matched[len(names.Key):],
		preparer: s.db,
		prepared: map[[2]int]*sql.Stmt{},
	}
	if len(t.key) > 0 || s.Changes {
		keys, err := t.foreignKeys(ctx)
		if err != nil {
			return nil, err
		}
		var values, respelled []string
		for i, c := range matched {
			if i >= len(t.key) {
				values = append(values, quoteName(c.name))
			} else if !c.exact() {
				respelled = append(respelled, quoteName(c.name))
			}
		}
		t.traits = upsert.TraitsOf(t.catalogName(), values, respelled, keys)
		t.traits.RowByRow = false // InnoDB cascades after each row
		for _, c := range matched {
			t.traits.Columns = append(t.traits.Columns, quoteName(c.name))
		}
	}
	if t.traits.SelfReferences, err = t.selfReferences(ctx); err != nil {
		return nil, err
	}
	return t, t.checkDefinition(ctx)
}

// Release implements upsert.Releaser.
func (t *table) Release() {
	for _, statement := range t.prepared {
		_ = statement.Close() // at worst, it lasts as long as its connection
	}
	clear(t.prepared)
}

func (t *table) Traits() upsert.Traits { return t.traits }

// chooseStatements decides how to upsert, given whether a second unique index could match another row.
func (t *table) chooseStatements(ctx context.Context, all []*column, secondIndex bool) (err error) {
	var names upsert.Columns
	for _, c := range t.values {
		names.Values = append(names.Values, c.name)
	}
	if t.traits.Version, err = t.Version(names); err != nil {
		return err
	}
	sequences, err := t.query(ctx,
		"SELECT column_name FROM information_schema.columns WHERE table_schema = ? AND table_name = ? AND column_default LIKE '%nextval(%'",
		t.database, t.bareName)
	if err != nil {
		return err
	}
	t.mayMerge = !secondIndex && t.traits.Version == 0
	t.separate = !t.mayMerge || slices.ContainsFunc(all, func(c *column) bool {
		written := slices.ContainsFunc(slices.Concat(t.key, t.values), func(w *column) bool { return w.name == c.name })
		required := c.notNull && !c.hasDefault && !c.generated && c.base != "enum"
		return !written && (required || c.autoIncrement || slices.Contains(sequences.Values(), c.name))
	})
	denied := t.check(ctx, t.statement(lockRows, 1))
	if denied == nil && len(t.assigned(updateRows)) > 0 {
		denied = t.check(ctx, t.statement(updateRows, 1))
	}
	if denied != nil && (!t.mayMerge || !errors.Is(denied, stage.ErrRefused)) {
		return denied
	}
	t.mayUpdate = denied == nil
	t.traits.Keyed = true
	t.traits.Sequential = !t.separate || !t.mayUpdate
	return nil
}

func (t *table) ExactKeys() bool {
	return !slices.ContainsFunc(t.key, func(c *column) bool { return !c.exact() })
}

func (t *table) Apply(ctx context.Context, b upsert.Batch) error {
	err := upsert.Apply(ctx, t, b)
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("%w; if the table is slow to write, lower mysql.batch_rows", err)
	}
	return err
}

func (t *table) storedKey(row [][]byte) (key upsert.Tuple) {
	for i, c := range t.key {
		key = key.Append(c.canonical(row[i]))
	}
	return key
}

func (t *table) Lookup(ctx context.Context, ops []upsert.Op, found func(int, upsert.Tuple, bool)) error {
	return t.send(ctx, nil, lookUpRows, ops, func(first int, row [][]byte) {
		position, stored := row[0], row[1:]
		key, values := stored[:len(t.key)], stored[len(t.key):]
		i := first + integer(string(position))
		same := true
		for j, value := range ops[i].Values.All() {
			same = same && t.values[j].same(values[j], value)
		}
		found(i, t.storedKey(key), same)
	})
}

func (t *table) Scan(ctx context.Context, visit func(upsert.Tuple) error) error {
	notNull := upsert.Join(t.key, " AND ", func(_ int, c *column) string { return quoteName(c.name) + " IS NOT NULL" })
	query := "SELECT " + outputList(t.key) + " FROM " + t.name + " WHERE " + notNull
	return t.scan(ctx, query, func(row [][]byte) error { return visit(t.storedKey(row)) })
}

// keyOutput is the outputList of the key, in a query that gives the table an alias.
func (t *table) keyOutput(alias string) string {
	return upsert.Join(t.key, ", ", func(_ int, c *column) string {
		return strings.Replace(c.output(), quoteName(c.name), alias+"."+quoteName(c.name), 1)
	})
}

func (t *table) ScanReferences(ctx context.Context, chain upsert.Chain, visit func(child, parent upsert.Tuple) error) error {
	rows, err := t.db.QueryContext(ctx, "SELECT "+t.keyOutput("c")+", "+t.keyOutput("t")+chain.From())
	if err != nil {
		return dbconn.Refuse(err)
	}
	return visitRows(rows, func(row [][]byte) error { return visit(t.storedKey(row), t.storedKey(row[len(t.key):])) })
}
