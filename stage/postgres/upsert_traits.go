package postgres

import (
	"context"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// Traits says how the table's rows depend on each other, which limits how a batch may be reordered.
func (t *keyedTable) Traits() upsert.Traits { return t.traits }

// examine reads the table's defaults, row-level security and foreign keys, which decide how t writes.
func (t *keyedTable) examine(ctx context.Context) error {
	// An INSERT evaluates defaults and checks NOT NULL before it finds a conflict. Find the columns
	// for which that could fail or use up a sequence value. If the upsert omits one of them,
	// existing rows must be written with an UPDATE.
	needValues, err := t.lockingLookup(ctx, `SELECT attname
		FROM pg_attribute JOIN pg_type t ON t.oid = atttypid LEFT JOIN pg_attrdef d ON adrelid = attrelid AND adnum = attnum
		WHERE attrelid = arg1::regclass AND attnum > 0 AND attgenerated = '' AND (attidentity <> ''
			OR coalesce(coalesce(pg_get_expr(adbin, adrelid), typdefault) LIKE '%nextval(%', attnotnull OR typnotnull)
			OR EXISTS (SELECT FROM pg_depend JOIN pg_proc p ON p.oid = refobjid AND refclassid = 'pg_proc'::regclass JOIN pg_language l ON l.oid = prolang
				WHERE classid = 'pg_attrdef'::regclass AND objid = d.oid AND provolatile = 'v' AND lanname <> 'c'))`, t.name)
	if err != nil {
		return err
	}
	t.avoidsConflicts = slices.ContainsFunc(needValues.Values(), func(name string) bool {
		return !slices.ContainsFunc(t.written, func(c column) bool { return c.name == name })
	})

	secured, err := t.lookup(ctx, "SELECT 1 WHERE row_security_active(arg1)", t.name)
	if err != nil {
		return err
	}
	t.rowSecurity = !secured.Empty()

	keys, err := t.foreignKeys(ctx, t.lookup)
	if err != nil {
		return err
	}

	// An update can trigger a foreign key's action by changing a value, or by storing an equal key
	// in another spelling.
	var values, respelled []string
	for _, i := range t.updated() {
		name := dbconn.QuotePostgres(t.written[i].name)
		if i >= len(t.key) {
			values = append(values, name)
		} else if !t.key[i].hasCanonicalBinary() {
			respelled = append(respelled, name)
		}
	}

	version := t.traits.Version
	t.traits = upsert.TraitsOf(t.name, values, respelled, keys)
	t.traits.Version = version
	t.traits.Keyed = len(t.key) > 0
	for _, c := range t.written {
		t.traits.Columns = append(t.traits.Columns, dbconn.QuotePostgres(c.name))
	}
	if t.member || t.Changes {
		t.traits.SelfReferences = upsert.SelfReferencesOf(t.name, t.traits.Columns, keys)
	}
	return nil
}

// keyActions maps the catalog's codes for the actions of a foreign key. NO ACTION and RESTRICT are upsert.Restrict.
var keyActions = map[string]upsert.Action{"t": upsert.Tolerate, "c": upsert.Cascade, "n": upsert.Overwrite, "d": upsert.Overwrite}

// foreignKeys returns the foreign keys that lead to the table, directly or through other tables.
//
// If the table has several unique indexes, a delete may free a value that another row needs. A
// deferrable NO ACTION key must not hold back such a delete, so the query gives it the action "t",
// for upsert.Tolerate.
func (r relation) foreignKeys(ctx context.Context, lookup lookupFunc) (keys []upsert.ForeignKey, err error) {
	type columnPair struct {
		OID, Child, Parent, ChildColumn, ParentColumn string
		OnUpdate, OnDelete                            string
		Name, Root, RootSchema, RootName              string
		IsDeferrable, IsKeptOnDelete, IsInherited     bool
		RowSecurity                                   bool
	}
	rows, err := dbconn.Collect[columnPair](lookup(ctx, `WITH RECURSIVE below (id) AS (
			SELECT arg1::regclass::oid UNION SELECT conrelid FROM pg_constraint JOIN below ON confrelid = id),
		named AS (SELECT id, format('%I.%I', nspname, relname) name FROM below JOIN pg_class c ON c.oid = id JOIN pg_namespace n ON n.oid = relnamespace)
		SELECT k.oid, child.name AS child, parent.name AS parent, a.attname AS child_column, r.attname AS parent_column,
			quote_ident(conname) AS name, conparentid <> 0 AS is_inherited, row_security_active(conrelid) AS row_security,
			format('%s.%I', root.relnamespace::regnamespace, root.relname) AS root, root.relnamespace::regnamespace AS root_schema, root.relname AS root_name,
			coalesce(NOT nullif(to_jsonb(k) -> 'confdelsetcols', 'null') @> to_jsonb(own), false) AS is_kept_on_delete,
			condeferrable AS is_deferrable, confupdtype AS on_update,
			CASE WHEN confdeltype = 'a' AND condeferrable AND (SELECT count(*) FROM pg_index WHERE indrelid = arg1::regclass AND indisunique) > 1
				THEN 't' ELSE confdeltype::text END AS on_delete
		FROM pg_constraint k JOIN named child ON child.id = conrelid JOIN named parent ON parent.id = confrelid
			JOIN pg_class root ON root.oid = coalesce(pg_partition_root(conrelid), conrelid)
			CROSS JOIN unnest(conkey, confkey) u (own, referenced)
			JOIN pg_attribute a ON a.attrelid = conrelid AND a.attnum = own JOIN pg_attribute r ON r.attrelid = confrelid AND r.attnum = referenced
		ORDER BY 1`, r.name))

	// Consecutive rows with the same OID are the column pairs of one key.
	for i, row := range rows {
		if i == 0 || row.OID != rows[i-1].OID {
			keys = append(keys, upsert.ForeignKey{
				Child:      row.Child,
				Parent:     row.Parent,
				OnUpdate:   keyActions[row.OnUpdate],
				OnDelete:   keyActions[row.OnDelete],
				Deferrable: row.IsDeferrable,
				Inherited:  row.IsInherited,
				Root:       upsert.TableName{Qualified: row.Root, Schema: row.RootSchema, Bare: row.RootName},
				Drop:       fmt.Sprintf("ALTER TABLE %s DROP CONSTRAINT %s;", row.Child, row.Name),
				Link:       "the foreign key " + row.Name,

				RowSecurity: row.RowSecurity,
			})
		}

		fk := &keys[len(keys)-1]
		if row.IsKeptOnDelete {
			fk.KeptOnDelete = append(fk.KeptOnDelete, dbconn.QuotePostgres(row.ChildColumn))
		}
		fk.Columns = append(fk.Columns, dbconn.QuotePostgres(row.ChildColumn))
		fk.Referenced = append(fk.Referenced, dbconn.QuotePostgres(row.ParentColumn))
	}
	return keys, err
}
