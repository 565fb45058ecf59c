package postgres

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/tabledef"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/alter"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// More SQLSTATE codes.
const (
	dependentObjects = "2BP01"
	datatypeMismatch = "42804"
)

// misfitIndex has the codes for an index or constraint that a column's new type has no operator, operator
// class or immutable function for.
var misfitIndex = []string{"42883", "42704", "42P17"}

// Redefine implements features.Redefiner. It edits the columns and keys of tables of one database
// in one transaction, and returns the statements. With dryRun, it only returns them.
func (b tables) Redefine(ctx context.Context, all []features.Redefinition, dryRun bool) (statements []string, err error) {
	c, err := b.newClient(all[0].At)
	if err != nil {
		return nil, err
	}

	addresses := map[string]string{}
	plan := func(ctx context.Context, conn *pgconn.PgConn) (_, _ []string, _ error) {
		return redefinitionSQL(ctx, conn, all, addresses)
	}

	edited, statements, err := c.applyPlan(ctx, dryRun, addresses, plan)
	if errors.Is(err, stage.ErrBusy) {
		err = advice.Errorf("alter table %s: %w; %s", strings.Join(edited, ", "), err, upsert.LockAdvice(backendName))
	}

	statements = slices.DeleteFunc(statements, isCheckStatement)
	return statements, errors.Join(dbconn.Refuse(err), c.close())
}

// editedTable holds the planned edits of one table in a call of Redefine.
type editedTable struct {
	relation
	alter.Effects

	clauses  []string // the clauses of its ALTER TABLE statement
	checks   []string // conditions that its rows must meet before that
	dropsKey bool     // its primary key is dropped
	losesKey bool     // one of its foreign keys is dropped
}

// redefinitionSQL returns the tables that still need edits, and the statements that make them. It
// records each table's destination URL in addresses, for applyPlan.
func redefinitionSQL(ctx context.Context, conn *pgconn.PgConn, all []features.Redefinition, addresses map[string]string) (edited, statements []string, _ error) {
	var lookups []lookup
	for _, wanted := range all {
		s, err := settingsOf(wanted.At)
		if err != nil {
			return nil, nil, err
		}
		lookups = append(lookups, lookup{findRelation, []string{s.Table}})
	}
	found, err := lookupAlike(ctx, conn, lookups)
	if err != nil {
		return nil, nil, err
	}

	tables := map[string]*editedTable{}
	var names []string
	for i, wanted := range all {
		t := &editedTable{Effects: alter.Effects{Released: wanted.Release, Detached: wanted.Detach}}
		t.relation, err = relationOf(lookups[i].args[0], found[i])

		// A dropped table has no foreign keys left to edit. Its name may be unused now, or belong
		// to a view or to another of the tables.
		isMissingOrReused := err == nil && (!t.exists || tables[t.name] != nil)
		isGone := isMissingOrReused || errors.Is(err, stage.ErrRefused)
		if isGone && wanted.KeepsColumns() {
			continue
		}
		if err == nil {
			err = t.plan(ctx, conn, wanted)
		}
		if err != nil {
			return nil, nil, tablename.Blame(wanted.At.To, err)
		}

		addresses[t.name] = wanted.At.To
		tables[t.name] = t
		names = append(names, t.name)

		searchIndexes, err := t.dropIndexes(ctx, conn, upsert.SearchIndexPrefix, t.Changed)
		if err != nil {
			return nil, nil, err
		}
		copiedIndexes, err := t.dropIndexes(ctx, conn, tabledef.IndexPrefix, t.Retyped)
		if err != nil {
			return nil, nil, err
		}
		statements = slices.Concat(statements, t.checkStatements(), searchIndexes, copiedIndexes, alter.Statement(t.name, t.clauses))
	}

	before, after, err := aroundForeignKeys(ctx, conn, names, tables)
	edited = slices.DeleteFunc(names, func(name string) bool { return tables[name].clauses == nil && !tables[name].losesKey })
	return edited, slices.Concat(before, statements, after), err
}

// plan records in t the clauses for the wanted edits that the table does not satisfy yet, and the
// columns that they affect.
func (t *editedTable) plan(ctx context.Context, conn *pgconn.PgConn, wanted features.Redefinition) error {
	if wanted.KeepsColumns() {
		return nil
	}

	columns, err := t.columns(ctx, lookupOn(conn))
	if err != nil {
		return err
	}
	table := t.alterable(columns)

	hasKey := slices.ContainsFunc(columns, func(c column) bool { return c.primary })
	t.dropsKey = wanted.DropKey && hasKey
	if t.dropsKey {
		key, err := dbconn.Query(ctx, conn,
			"SELECT quote_ident(conname) FROM pg_constraint WHERE conrelid = $1::regclass AND contype = 'p'", t.name)
		if err != nil || key.Empty() {
			return err
		}
		t.clauses = append(t.clauses, "DROP CONSTRAINT "+key.Value())
	}

	for i, edit := range table.Edits(wanted) {
		t.planColumn(columns[i], edit)
	}

	if wanted.AddKey != nil && (!hasKey || t.dropsKey) {
		keyColumns := upsert.Join(wanted.AddKey, ", ", func(_ int, name string) string {
			if at := table.Column(name); at >= 0 {
				name = columns[at].name
			}
			return dbconn.QuotePostgres(name)
		})
		t.clauses = append(t.clauses, "ADD PRIMARY KEY ("+keyColumns+")")
	}
	return nil
}

// planColumn adds the clauses that a column still needs.
func (t *editedTable) planColumn(c column, edit alter.Edit) {
	name := dbconn.QuotePostgres(c.name)
	switch {
	case edit.Revert != nil:
		t.revert(c, *edit.Revert)
		return
	case edit.Drop:
		t.Dropped = append(t.Dropped, c.name)
		t.clauses = append(t.clauses, "DROP COLUMN "+name)
		return
	}

	var retype string
	if edit.Source != nil {
		retype = c.retypeFor(*edit.Source, edit.Widens)
	}
	if retype != "" {
		t.clauses = append(t.clauses, retype)
		t.Changed = append(t.Changed, c.name)
		if !c.fit(*edit.Source).Longer {
			t.Retyped = append(t.Retyped, c.name)
		}
	}

	switch notNull := edit.NotNull(c.notNull); {
	case notNull && !c.notNull:
		t.clauses = append(t.clauses, "ALTER COLUMN "+name+" SET NOT NULL")
	case !notNull && c.notNull:
		t.clauses = append(t.clauses, "ALTER COLUMN "+name+" DROP NOT NULL")
	}
}

// joiningKeys is a query for the foreign keys between some tables, with a row for each pair of
// columns. $1 has the tables' names, separated by the byte 1.
const joiningKeys = `WITH t AS (SELECT name, name::regclass AS id FROM unnest(string_to_array($1, chr(1))) name)
	SELECT child.name AS child, quote_ident(conname) AS name, parent.name AS parent, pg_get_constraintdef(k.oid) AS definition,
		quote_literal(obj_description(k.oid, 'pg_constraint')) AS comment,
		(SELECT indisprimary FROM pg_index WHERE indexrelid = conindid) AS uses_primary_key,
		c.attname AS child_column, p.attname AS parent_column
	FROM pg_constraint k JOIN t child ON child.id = conrelid JOIN t parent ON parent.id = confrelid
		CROSS JOIN unnest(conkey, confkey) WITH ORDINALITY pair(own, referenced, n)
		JOIN pg_attribute c ON c.attrelid = conrelid AND c.attnum = own
		JOIN pg_attribute p ON p.attrelid = confrelid AND p.attnum = referenced
	WHERE contype = 'f' AND conparentid = 0 ORDER BY 1, 2, n`

// joiningPair is a row of joiningKeys.
type joiningPair struct {
	Child, Parent, Name, Definition, Comment string
	UsesPrimaryKey                           bool
	ChildColumn, ParentColumn                string
}

// joiningKey is a foreign key between two of the edited tables. The child refers to the parent.
type joiningKey struct {
	child, parent             *editedTable
	name, definition, comment string
	usesPrimaryKey            bool
	columns, referenced       []string
}

// aroundForeignKeys returns the statements to run before and after the edits. The former drop the
// foreign keys that are in the way, and the latter add them again unless they are obsolete. It sets
// losesKey for the referring table of each dropped key.
func aroundForeignKeys(ctx context.Context, conn *pgconn.PgConn, names []string, tables map[string]*editedTable) (before, after []string, _ error) {
	rows, err := dbconn.Collect[joiningPair](dbconn.Query(ctx, conn, joiningKeys, strings.Join(names, "\x01")))

	// Consecutive rows with the same table and name form one key.
	var keys []*joiningKey
	for i, row := range rows {
		if i == 0 || row.Child != rows[i-1].Child || row.Name != rows[i-1].Name {
			keys = append(keys, &joiningKey{child: tables[row.Child], name: row.Name, parent: tables[row.Parent],
				definition: row.Definition, comment: row.Comment, usesPrimaryKey: row.UsesPrimaryKey})
		}
		k := keys[len(keys)-1]
		k.columns = append(k.columns, row.ChildColumn)
		k.referenced = append(k.referenced, row.ParentColumn)
	}

	for _, k := range keys {
		losesIndex := k.usesPrimaryKey && k.parent.dropsKey
		changesType := alter.Overlap(k.columns, k.child.Changed) || alter.Overlap(k.referenced, k.parent.Changed)
		isObsolete := alter.Link{Child: &k.child.Effects, Parent: &k.parent.Effects, Columns: k.columns, Referenced: k.referenced}.IsObsolete()
		if !losesIndex && !isObsolete && !changesType {
			continue
		}

		before = append(before, "ALTER TABLE "+k.child.name+" DROP CONSTRAINT "+k.name)
		k.child.losesKey = true
		if isObsolete {
			continue
		}

		// The referenced columns must stay unique if their primary key is dropped.
		referenced := upsert.Join(k.referenced, ", ", func(_ int, name string) string { return dbconn.QuotePostgres(name) })
		unique := "ALTER TABLE " + k.parent.name + " ADD UNIQUE (" + referenced + ")"
		if losesIndex && !slices.Contains(after, unique) {
			after = append(after, unique)
		}
		after = append(after, "ALTER TABLE "+k.child.name+" ADD CONSTRAINT "+k.name+" "+k.definition)
		if k.comment != "" {
			after = append(after, "COMMENT ON CONSTRAINT "+k.name+" ON "+k.child.name+" IS "+k.comment)
		}
	}
	return before, after, err
}
