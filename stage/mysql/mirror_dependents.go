package mysql

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// FindDependents visits the keys of the rows that refer, through a chain of foreign keys, to the
// rows that q.Ops write, or to any row if q.Ops is nil. A mirror uses it to learn which rows the
// action of a foreign key, such as ON DELETE CASCADE, would change.
func (x transaction) FindDependents(ctx context.Context, q upsert.Dependents, visit func(upsert.Tuple) error) error {
	if q.Ops == nil {
		return x.queryDependents(ctx, q, "TRUE", nil, visit)
	}

	for ops := range slices.Chunk(q.Ops, maxRows[deleteRows]) {
		condition, args := x.matchParents(ops, q.Changing)
		if err := x.queryDependents(ctx, q, condition, args, visit); err != nil {
			return err
		}
	}
	return nil
}

// queryDependents visits the dependents of the parent rows that meet an SQL condition. In the
// query, the parent table has the alias t, and the dependent table c. Without q.Child, it visits
// one nil key if there is any dependent.
func (x transaction) queryDependents(ctx context.Context, q upsert.Dependents, condition string, args []any, visit func(upsert.Tuple) error) error {
	from := q.Chain.From() + " WHERE " + condition
	query := "SELECT 1" + from + " LIMIT 1"
	child, wantsKeys := q.Child.(*table)
	if wantsKeys {
		query = "SELECT " + child.keyOutput("c") + from
	}

	rows, err := x.tx.QueryContext(ctx, query, args...)
	if err != nil {
		return classify(err)
	}

	return visitRows(rows, func(row [][]byte) error {
		if !wantsKeys {
			return visit(nil)
		}
		return visit(child.storedKey(row))
	})
}

// matchParents returns the SQL condition that selects the rows that ops write, in a table with the
// alias t. If changing is the quoted name of a column, the condition selects only the rows that get
// a new value in that column.
func (t *table) matchParents(ops []upsert.Op, changing string) (condition string, args []any) {
	columns := slices.Concat(t.key, t.values)
	changed := slices.Index(t.traits.Columns, changing)

	condition = upsert.Join(t.key, " AND ", func(_ int, c *column) string { return "t." + quoteName(c.name) + " = " + c.operand() })
	switch {
	case changed < 0: // no column limits the rows
	case columns[changed].collation != "": // compare bytes: to InnoDB, another spelling is a change
		condition += " AND NOT (CAST(CONVERT(t." + changing + " USING utf8mb4) AS binary) <=> CAST(? AS binary))"
	default:
		condition += " AND NOT (t." + changing + " <=> " + columns[changed].operand() + ")"
	}

	for _, op := range ops {
		// A row whose key changes is still stored under its old key.
		key := op.Key
		if len(op.From) > 0 {
			key = op.From
		}
		for i, value := range key.All() {
			args = append(args, t.key[i].argument(value))
		}

		if changed >= 0 {
			args = append(args, columns[changed].argument(slices.Concat(op.Key, op.Values).Field(changed)))
		}
	}
	return repeat(condition, " OR ", len(ops)), args
}

// IdentityOf returns the identity that another table has as a sink, from the metadata table of its
// database. It returns "" if the table has none.
func (x transaction) IdentityOf(ctx context.Context, table upsert.TableName) (string, error) {
	target := x.foldName(table.Bare)
	ids, err := x.query(ctx, "SELECT lower(hex(data)) FROM "+table.Schema+"."+metadataTable+" WHERE target = ? AND name = ?", target, stage.IDNote)
	if errorNumber(err) == noSuchTable || denied(err) { // the job cannot be writing to that database
		return "", nil
	}
	if ids.Empty() {
		return "", err
	}
	return identityPrefix + ids.Value(), nil
}
