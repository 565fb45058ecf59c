package postgres

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// FindDependents visits the keys of the rows that refer, through a chain of foreign keys, to the
// rows that q selects. Without q.Child, it visits at most one row, with an empty key.
func (x mirrorTx) FindDependents(ctx context.Context, q upsert.Dependents, visit func(upsert.Tuple) error) error {
	selected, limit := "", " LIMIT 1"
	if child, ok := q.Child.(*keyedTable); ok {
		selected = upsert.Join(child.key, ", ", func(_ int, k keyColumn) string { return "c." + dbconn.QuotePostgres(k.name) })
		limit = ""

		if !child.ExactKeys() {
			if err := x.Exec(ctx, exactOutput); err != nil {
				return err
			}
		}
	}

	join, width := x.joinParents(q)
	var key upsert.Tuple
	err := x.execute(ctx, x.conn, "SELECT "+selected+q.Chain.From()+join+limit, q.Ops, width, func(row [][]byte) error {
		key = key[:0].Append(row...)
		return visit(key)
	})
	return x.outcome(ctx, err)
}

// joinParents returns the JOIN that limits the referenced table, whose alias is t, to the rows of
// q.Ops. width is the number of array parameters that it needs, one per column. Without Ops, all
// rows count. With Ops and q.Changing, only the rows that get a new value in that column count.
func (t *keyedTable) joinParents(q upsert.Dependents) (clause string, width int) {
	if q.Ops == nil {
		return "", 0
	}

	// A row whose key changes is found by its old key, whose arrays follow those of the written
	// columns.
	keyStart := 0
	if len(q.Ops[0].From) > 0 {
		keyStart = len(t.written)
	}
	width = keyStart + len(t.key)
	condition := upsert.Join(t.key, " AND ", func(i int, k keyColumn) string {
		return storedKey(i, k) + " = " + typedKey(keyStart+i, k)
	})

	if i := slices.Index(t.traits.Columns, q.Changing); i >= 0 {
		stored, written := "t."+q.Changing, typed(i, t.written[i])
		if i < len(t.key) && t.key[i].collate != "" { // another spelling of a key sets off an action too
			stored, written = stored+`::text COLLATE "C"`, written+`::text COLLATE "C"`
		}
		condition += " AND " + stored + " IS DISTINCT FROM " + written
		width = max(width, i+1)
	}
	return " JOIN " + t.batch(width, false) + " ON " + condition, width
}

// IdentityOf returns the identity that another table has as a sink, or "" if it has none. It uses
// another connection, since an error would end the transaction.
func (x mirrorTx) IdentityOf(ctx context.Context, table upsert.TableName) (string, error) {
	ids, err := x.list(ctx, selectNote(table.Schema+".clinkctl_metadata"), table.Bare, stage.IDNote)

	// Without a readable metadata table in that schema, the job cannot be writing to the table.
	if sqlState(err) == undefinedTable || sqlState(err) == insufficientPrivilege {
		return "", nil
	}
	if len(ids) == 0 {
		return "", err
	}
	return identityPrefix + ids[0], nil
}
