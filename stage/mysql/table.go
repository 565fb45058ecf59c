package mysql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"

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
	if s.table != nil {
		for _, statement := range s.table.prepared {
			_ = statement.Close() // at worst, it lasts as long as its connection
		}
	}
	t := &table{store: s, key: matched[:len(names.Key)], values: matched[len(names.Key):], prepared: map[[2]int]*sql.Stmt{}}
	if s.table = t; len(t.key) > 0 {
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
		t.traits = upsert.TraitsOf(t.name, values, respelled, keys)
		t.traits.RowByRow = false // InnoDB cascades after each row
	}
	return t, t.checkDefinition(ctx)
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
	sequences, err := t.query(ctx, "SELECT column_name FROM information_schema.columns WHERE table_schema = ? AND table_name = ? AND column_default LIKE '%nextval(%'",
		t.database, t.bareName)
	if err != nil {
		return err
	}
	t.mayMerge = !secondIndex && t.traits.Version == 0
	t.separate = !t.mayMerge || slices.ContainsFunc(all, func(c *column) bool {
		written := slices.ContainsFunc(slices.Concat(t.key, t.values), func(w *column) bool { return w.name == c.name })
		required := c.notNull && !c.hasDefault && !c.generated && c.base != "enum"
		return !written && (required || c.automatic || slices.Contains(slices.Concat(sequences...), c.name))
	})
	denied := t.check(ctx, t.statement(lockRows, 1))
	if denied == nil && len(t.assigned(updateRows)) > 0 {
		denied = t.check(ctx, t.statement(updateRows, 1))
	}
	if denied != nil && (!t.mayMerge || !errors.Is(denied, stage.ErrRefused)) {
		return denied
	}
	t.mayUpdate = denied == nil
	t.traits.Keyed, t.traits.Sequential = true, !t.separate || !t.mayUpdate
	return nil
}

// foreignKeys returns those of the table's database that the user can see, unless none can matter.
func (t *table) foreignKeys(ctx context.Context) (keys []upsert.ForeignKey, err error) {
	// Reading those of every table is slow. A cycle needs a foreign key here, and a reference to a value needs an index.
	own, err := t.query(ctx, "SELECT count(DISTINCT constraint_name) FROM information_schema.key_column_usage WHERE table_schema = ? AND table_name = ?", t.database, t.bareName)
	if err != nil || integer(own[0][0]) <= 1 && t.ExactKeys() {
		return nil, err
	}
	rules, err := t.query(ctx, "SELECT table_name, constraint_name, delete_rule, update_rule FROM information_schema.referential_constraints WHERE constraint_schema = ?", t.database)
	if err != nil {
		return nil, err
	}
	rows, err := t.query(ctx, `SELECT table_name, constraint_name, referenced_table_name, column_name, referenced_column_name, ordinal_position
		FROM information_schema.key_column_usage WHERE table_schema = ? AND referenced_table_schema = table_schema
		ORDER BY CAST(table_name AS binary), 2, 6`, t.database)
	actions := map[string]upsert.Action{"CASCADE": upsert.Cascade, "SET NULL": upsert.Overwrite, "SET DEFAULT": upsert.Overwrite}
	byName := map[[2]string][]string{}
	for _, rule := range rules {
		byName[[2]string(rule)] = rule[2:]
	}
	qualified := func(name string) string {
		if name == t.bareName {
			return t.name
		}
		return quoteName(t.database) + "." + quoteName(name)
	}
	for _, row := range rows {
		if row[5] == "1" || keys == nil {
			rule := append(byName[[2]string(row)], "CASCADE", "CASCADE") // assume the worst if it is hidden
			keys = append(keys, upsert.ForeignKey{Child: qualified(row[0]), Parent: qualified(row[2]), OnDelete: actions[rule[0]], OnUpdate: actions[rule[1]]})
		}
		fk := &keys[len(keys)-1]
		fk.Columns, fk.Referenced = append(fk.Columns, quoteName(row[3])), append(fk.Referenced, quoteName(row[4]))
	}
	return keys, err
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
		i, same := first+integer(string(row[0])), true
		for j, value := range ops[i].Values.All() {
			same = same && t.values[j].same(row[1+len(t.key)+j], value)
		}
		found(i, t.storedKey(row[1:]), same)
	})
}

func (t *table) Scan(ctx context.Context, visit func(upsert.Tuple) error) error {
	notNull := upsert.Join(t.key, " AND ", func(_ int, c *column) string { return quoteName(c.name) + " IS NOT NULL" })
	rows, err := t.db.QueryContext(ctx, "SELECT "+outputList(t.key)+" FROM "+t.name+" WHERE "+notNull)
	if err != nil {
		return err
	}
	return visitRows(rows, func(row [][]byte) error { return visit(t.storedKey(row)) })
}

func (t *table) ScanReferences(ctx context.Context, chain upsert.Chain, visit func(child, parent upsert.Tuple) error) error {
	keyOf := func(alias string) string {
		return upsert.Join(t.key, ", ", func(_ int, c *column) string {
			return strings.Replace(c.output(), quoteName(c.name), alias+"."+quoteName(c.name), 1)
		})
	}
	rows, err := t.db.QueryContext(ctx, "SELECT "+keyOf("c")+", "+keyOf("t")+chain.From())
	if err != nil {
		return refuse(err)
	}
	return visitRows(rows, func(row [][]byte) error { return visit(t.storedKey(row), t.storedKey(row[len(t.key):])) })
}
