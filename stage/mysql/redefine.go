package mysql

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage/internal/alter"
	"github.com/clinkctl/clinkctl/stage/internal/loadorder"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// The server changes no column of a foreign key, and cannot undo DDL. Such a key is therefore saved in
// a metadata record of its table before it is dropped. The statement that edits that table adds it again,
// so a table that lacks a key still needs its edits, and the next run restores it.

const savedKeysRecord = "saved_foreign_keys"

// editedTable is one table of a call of Redefine.
type editedTable struct {
	*store
	created  string   // by SHOW CREATE TABLE
	clauses  []string // of its statement
	changed  []string // quoted columns whose type changes
	dropped  []string
	oldKey   []string // quoted, if it loses its primary key
	released []string // quoted
	detached bool

	dropKeys []string          // names of its foreign keys to drop first
	saved    map[string]string // definitions of those to add again, by name
	stored   []byte            // its savedKeysRecord
}

// Redefine implements features.Redefiner.
func (t tables) Redefine(ctx context.Context, all []features.Redefinition, dryRun bool) (statements []string, _ error) {
	var tables []*editedTable
	for _, wanted := range all {
		s, err := connect(ctx, t.shared, wanted.At)
		if err != nil {
			return nil, err
		}
		defer s.Close()
		// A dropped table's name may be another's now.
		taken := slices.ContainsFunc(tables, func(t *editedTable) bool { return t.name == s.name })
		table := &editedTable{store: s, detached: wanted.Detach && !taken}
		if err := table.plan(ctx, wanted); err != nil {
			return nil, table.blame(err)
		}
		tables = append(tables, table)
	}
	if err := planForeignKeys(ctx, tables); err != nil {
		return nil, err
	}
	tables = parentsFirst(tables)
	defer tables[0].catalog.forget()
	steps := []func(*editedTable, context.Context, bool) ([]string, error){
		(*editedTable).dropForeignKeys,
		(*editedTable).edit,
	}
	for _, step := range steps {
		for _, table := range tables {
			made, err := step(table, ctx, dryRun)
			statements = append(statements, made...)
			if err != nil {
				return statements, table.blame(err)
			}
		}
	}
	return statements, nil
}

func (t *editedTable) showCreate(ctx context.Context) error {
	created, err := dbconn.MySQLDefinition(t.query(ctx, "SHOW CREATE TABLE "+t.name))
	if err != nil {
		return dbconn.Refuse(err)
	}
	t.created = created
	return nil
}

func (t *editedTable) plan(ctx context.Context, wanted features.Redefinition) error {
	for _, name := range wanted.Release {
		t.released = append(t.released, quoteName(name))
	}
	if wanted.KeepsColumns() {
		return nil
	}
	all, err := t.columns(ctx)
	if err = cmp.Or(err, t.showCreate(ctx), t.findIndexes(ctx, all)); err != nil {
		return err
	}
	hasKey := strings.Contains(t.created, "\n  PRIMARY KEY (")
	if wanted.DropKey && hasKey {
		t.clauses = append(t.clauses, "DROP PRIMARY KEY")
	}
	for _, c := range all {
		if c.primary && wanted.DropKey && hasKey {
			t.oldKey = append(t.oldKey, quoteName(c.name))
		}
		clause, err := t.editColumn(ctx, c, wanted)
		if err != nil {
			return err
		}
		if clause != "" {
			t.clauses = append(t.clauses, clause)
		}
	}
	t.clauses = append(t.clauses, dropSearchIndexes(t.created, t.changed)...)
	if wanted.AddKey != nil && (!hasKey || wanted.DropKey) {
		t.clauses = append(t.clauses, "ADD PRIMARY KEY ("+nameList(wanted.AddKey)+")")
	}
	return nil
}

var (
	// columnHead matches what SHOW CREATE TABLE has between a column's type and its other attributes.
	columnHead = regexp.MustCompile(`^((?: CHARACTER SET \w+)?(?: COLLATE \w+)?)(?: NOT NULL| NULL)?(?: DEFAULT NULL)?`)
	jsonCheck  = regexp.MustCompile(` CHECK \(json_valid\(.*\)\)$`)
)

// editColumn returns the clause for a column, or "". MODIFY replaces the whole definition, so the
// attributes are copied.
func (t *editedTable) editColumn(ctx context.Context, c *column, wanted features.Redefinition) (string, error) {
	among := func(names []string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, c.name) })
	}
	if among(wanted.Drop) {
		t.dropped = append(t.dropped, quoteName(c.name))
		return "DROP COLUMN " + quoteName(c.name), nil
	}
	attributes, found := c.attributes(t.created)
	head := columnHead.FindStringSubmatch(attributes)
	definition := c.declared + head[1]
	attributes = attributes[len(head[0]):]
	staysNotNull := c.notNull && !among(wanted.Relax)
	notNull := staysNotNull || among(wanted.Require)
	changes := notNull != c.notNull
	source, written := alter.Named(wanted.Columns, c.name)
	if written && (among(wanted.Widen) || among(wanted.Convert)) {
		key := t.CreatedKey()
		if wanted.AddKey != nil {
			key = wanted.AddKey
		}
		to := t.wantedType(c, source, key)
		if among(wanted.Widen) {
			to, _ = c.holding(to)
		}
		becomesKey := among(wanted.AddKey) && to.collation != "" && to.collation != c.collation
		if !c.hasType(to) || becomesKey {
			var err error
			if definition, err = t.definitionOf(ctx, to); err != nil {
				return "", err
			}
			definition = strings.TrimSuffix(definition, " NULL")
			attributes = jsonCheck.ReplaceAllString(attributes, "")
			changes = true
			t.changed = append(t.changed, quoteName(c.name))
		}
	}
	switch {
	case !changes:
		return "", nil
	case !found:
		return "", errors.New("SHOW CREATE TABLE does not have the definition of column " + quoteName(c.name))
	case notNull:
		definition += " NOT"
	}
	return "MODIFY COLUMN " + quoteName(c.name) + " " + definition + " NULL" + attributes, nil
}

// planForeignKeys finds the keys between the tables that are in the way, and those that an interrupted
// call has dropped.
func planForeignKeys(ctx context.Context, tables []*editedTable) error {
	for _, parent := range tables {
		keys, err := parent.referencesTo(ctx, parent.database, parent.catalogName())
		if err != nil {
			return err
		}
		for _, fk := range keys {
			if child := slices.IndexFunc(tables, func(t *editedTable) bool { return t.catalogName() == fk.Child }); child >= 0 {
				tables[child].planForeignKey(fk, parent)
			}
		}
	}
	for _, t := range tables {
		if t.clauses == nil && t.dropKeys == nil {
			continue
		}
		var err error
		t.stored, err = t.Get(ctx, savedKeysRecord)
		if err != nil {
			return err
		}
		var earlier map[string]string
		if t.stored != nil && json.Unmarshal(t.stored, &earlier) == nil {
			for name, definition := range earlier {
				if !strings.Contains(t.created, definition) {
					t.save(name, definition)
				}
			}
		}
	}
	return nil
}

// parentsFirst moves each table behind those that its saved keys refer to.
func parentsFirst(tables []*editedTable) (sorted []*editedTable) {
	var references []loadorder.Reference
	for child, t := range tables {
		for _, definition := range t.saved {
			for parent, other := range tables {
				if strings.Contains(definition, quoteName(other.bareName)+" (") {
					references = append(references, loadorder.Reference{Child: child, Parent: parent, Deferrable: true})
				}
			}
		}
	}
	order, _ := loadorder.Sort(len(tables), references) // with a cycle, the server decides
	for _, i := range order {
		sorted = append(sorted, tables[i])
	}
	return sorted
}

// planForeignKey handles one of the table's foreign keys.
func (t *editedTable) planForeignKey(fk foreignKey, parent *editedTable) {
	losesColumn := alter.Overlap(fk.Columns, t.dropped) || alter.Overlap(fk.Referenced, slices.Concat(parent.dropped, parent.released))
	if losesColumn || t.detached != parent.detached {
		t.dropKeys = append(t.dropKeys, fk.name)
		return
	}
	if alter.Overlap(fk.Referenced, parent.oldKey) { // its columns stay unique
		unique := "ADD UNIQUE (" + strings.Join(fk.Referenced, ", ") + ")"
		if !slices.Contains(parent.clauses, unique) {
			parent.clauses = append(parent.clauses, unique)
		}
	}
	if alter.Overlap(fk.Columns, t.changed) {
		start := "\n  CONSTRAINT " + quoteName(fk.name) + " FOREIGN KEY "
		if _, rest, found := strings.Cut(t.created, start); found {
			line, _, _ := strings.Cut(rest, "\n")
			t.dropKeys = append(t.dropKeys, fk.name)
			t.save(fk.name, strings.TrimSpace(start)+" "+strings.TrimSuffix(line, ","))
		}
	}
}

func (t *editedTable) save(name, definition string) {
	if t.saved == nil {
		t.saved = map[string]string{}
	}
	t.saved[name] = definition
}

func (t *editedTable) dropForeignKeys(ctx context.Context, dryRun bool) ([]string, error) {
	var clauses []string
	for _, name := range t.dropKeys {
		clauses = append(clauses, "DROP FOREIGN KEY "+quoteName(name))
	}
	if clauses != nil && !dryRun {
		if err := t.storeKeys(ctx, t.saved); err != nil {
			return nil, err
		}
	}
	return t.run(ctx, clauses, dryRun)
}

func (t *editedTable) edit(ctx context.Context, dryRun bool) ([]string, error) {
	clauses := slices.Clone(t.clauses)
	for _, name := range slices.Sorted(maps.Keys(t.saved)) {
		clauses = append(clauses, "ADD "+t.saved[name])
	}
	statements, err := t.run(ctx, clauses, dryRun)
	if err == nil && !dryRun && t.stored != nil {
		err = t.storeKeys(ctx, nil)
	}
	return statements, err
}

func (t *editedTable) storeKeys(ctx context.Context, keys map[string]string) error {
	data, err := json.Marshal(keys)
	if err != nil || slices.Equal(data, t.stored) {
		return err
	}
	err = t.Swap(ctx, upsert.Swap{Name: savedKeysRecord, Old: t.stored, New: data})
	t.stored = data
	return err
}

// run executes the statement that has some clauses.
func (t *editedTable) run(ctx context.Context, clauses []string, dryRun bool) ([]string, error) {
	statements := alter.Statement(t.name, clauses)
	if dryRun || statements == nil {
		return statements, nil
	}
	return statements, t.whileAltering(ctx, func(conn *sql.Conn) error { return t.execAlter(ctx, conn, statements) })
}
