package postgres

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// A DELETE reaches other tables in two ways: through the action of a foreign key, and because a
// table includes the rows of those that inherit from it.

var _ upsert.Referenced = (*keyedTable)(nil)

// DirectKeys implements upsert.Referenced. An inheriting table counts as one whose rows refer to
// themselves in its parent.
func (t *keyedTable) DirectKeys(ctx context.Context) ([]upsert.ForeignKey, error) {
	keys := slices.DeleteFunc(slices.Clone(t.traits.Keys), func(fk upsert.ForeignKey) bool { return fk.Parent != t.name })

	children, err := t.lookup(ctx, `SELECT format('%s.%I', relnamespace::regnamespace, relname)
		FROM pg_inherits JOIN pg_class c ON c.oid = inhrelid WHERE inhparent = arg1::regclass AND NOT relispartition`, t.name)
	if err != nil {
		return nil, err
	}

	key := t.traits.Columns[:len(t.key)]
	for _, child := range children.Values() {
		keys = append(keys, upsert.ForeignKey{
			Child:      child,
			Parent:     t.name,
			Columns:    key,
			Referenced: key,
			OnDelete:   upsert.Cascade,
			Link:       "inheritance",
			Root:       upsert.TableName{Qualified: child},
		})
	}
	return keys, nil
}

// FindDependents implements upsert.Referenced.
func (t *keyedTable) FindDependents(ctx context.Context, tx upsert.Tx, q upsert.Dependents, visit func(upsert.Tuple) error) error {
	return mirrorTx{tx.(keyedTx)}.FindDependents(ctx, q, visit)
}

// checkDeleteEffects refuses the replace of a single table if it would change rows that it does not replace.
func (s *sink) checkDeleteEffects(ctx context.Context, conn *pgconn.PgConn) error {
	g, err := readGraph(ctx, conn, []*sink{s})
	if err != nil {
		return err
	}
	return g.checkCascades(ctx, conn)
}

// checkCascades refuses the replaces of a graph's tables if one would now change a row that is not
// replaced, unless its job allows that.
func (g graph) checkCascades(ctx context.Context, conn *pgconn.PgConn) error {
	for i, t := range g.tables {
		if !t.found || t.Mode != "replace" || t.AllowsCascades() {
			continue
		}

		deleted, err := t.bindScope(ctx, conn, t.ReplaceWhere)
		if err != nil {
			return err
		}
		if err := g.checkInheritors(ctx, conn, t, deleted); err != nil {
			return t.blameMember(err)
		}
		for _, k := range g.keys {
			if k.Parent != i || !k.modifiesChildren() || g.emptiesChild(k) {
				continue
			}
			if err := t.checkReferrers(ctx, conn, k, deleted); err != nil {
				return t.blameMember(err)
			}
		}
	}
	return nil
}

// blameMember attributes an error to the table if that is one of many.
func (t node) blameMember(err error) error {
	if t.member {
		return t.blame(err)
	}
	return err
}

// checkReferrers fails if a row that stays refers to a deleted one through a foreign key.
func (t node) checkReferrers(ctx context.Context, conn *pgconn.PgConn, k foreignKey, deleted filter) error {
	action, link := "replacing the rows of "+t.name, "the foreign key "+k.Name
	if !k.checkable || t.rowSecurity {
		return upsert.RefuseUncheckedCascade(action, k.child, link)
	}

	query := "SELECT FROM " + k.child + " WHERE (" + k.columns + ") IN (SELECT " + k.referenced + " FROM " + k.parent + " WHERE " + deleted.condition() + ")"
	if k.Child == k.Parent {
		query += " AND (" + deleted.condition() + ") IS NOT TRUE"
	}
	rows, err := dbconn.Query(ctx, conn, query+" LIMIT 1", deleted.args...)
	if err != nil || rows.Empty() {
		return err
	}
	return upsert.RefuseCascade(action, k.child, link)
}

// checkInheritors fails if a deleted row belongs to an inheriting table that is not wholly replaced too.
func (g graph) checkInheritors(ctx context.Context, conn *pgconn.PgConn, t node, deleted filter) error {
	action := "replacing the rows of " + t.name
	if t.keptChild == "" {
		return nil
	}
	if !t.readable || t.rowSecurity {
		return upsert.RefuseUncheckedCascade(action, t.keptChild, "inheritance")
	}

	replaced := t.oid
	for _, other := range g.tables {
		if other.isEmptied() {
			replaced += ", " + other.oid
		}
	}
	rows, err := dbconn.Query(ctx, conn, "SELECT tableoid::regclass FROM "+t.name+
		" WHERE tableoid NOT IN ("+replaced+") AND "+deleted.condition()+" LIMIT 1", deleted.args...)
	if err != nil || rows.Empty() {
		return err
	}
	return upsert.RefuseCascade(action, rows.Value(), "inheritance")
}
