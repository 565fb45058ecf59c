package mysql

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage/internal/alter"
	"github.com/clinkctl/clinkctl/stage/internal/loadorder"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// savedKeysRecord names the metadata record that holds a table's foreign keys while they are
// dropped.
//
// The server cannot change a column of a foreign key, and cannot roll back DDL. Such a key is
// therefore saved in this record before it is dropped. The statement that edits the table also adds
// the key again. So after an interruption, a table that lacks a key still needs its edits, and the
// next run restores the key along with them.
const savedKeysRecord = "saved_foreign_keys"

// editedTable is the plan for one table in a call of Redefine. Its column names are quoted.
type editedTable struct {
	*store
	alter.Effects
	created string   // the output of SHOW CREATE TABLE; "" if no column is edited
	clauses []string // the clauses of its ALTER TABLE statement
	oldKey  []string // the columns of the primary key, if that key is dropped

	dropKeys []string          // names of its foreign keys to drop first
	saved    map[string]string // definitions of the foreign keys to add again, by name
	stored   []byte            // the current content of its savedKeysRecord, or nil
}

// Redefine implements features.Redefiner. It edits the columns and primary keys of some tables, and
// returns the statements that do so. With dryRun it only returns them.
func (t tables) Redefine(ctx context.Context, all []features.Redefinition, dryRun bool) (statements []string, _ error) {
	var tables []*editedTable
	for _, wanted := range all {
		s, err := connect(ctx, t.shared, wanted.At)
		if err != nil {
			return nil, err
		}
		defer s.Close()

		// Do not detach a dropped source table if another table has taken over its name.
		taken := slices.ContainsFunc(tables, func(t *editedTable) bool { return t.name == s.name })
		table := &editedTable{store: s, Effects: alter.Effects{Detached: wanted.Detach && !taken}}
		if err := table.plan(ctx, wanted); err != nil {
			return nil, table.blame(err)
		}
		tables = append(tables, table)
	}

	if err := planForeignKeys(ctx, tables); err != nil {
		return nil, err
	}
	tables = parentsFirst(tables)
	defer tables[0].catalog.forget(ctx)

	// Drop the obstructing foreign keys of all tables before editing any table.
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

// plan works out the clauses for the edits that the table still needs, and notes in t which columns
// they affect. It changes nothing on the server.
func (t *editedTable) plan(ctx context.Context, wanted features.Redefinition) error {
	for _, name := range wanted.Release {
		t.Released = append(t.Released, quoteName(name))
	}
	if wanted.KeepsColumns() {
		return nil
	}

	all, created, err := t.readDefinition(ctx)
	if err != nil {
		return err
	}
	t.created = created
	if err := t.findIndexes(ctx, all); err != nil {
		return err
	}

	dropKey, addKey, err := t.planKey(ctx, all, wanted)
	if err != nil {
		return err
	}

	t.clauses = dropKey
	key := t.CreatedKey()
	if wanted.AddKey != nil {
		key = wanted.AddKey
	}
	for i, edit := range t.alterable(all).Edits(wanted) {
		clause, err := t.editColumn(ctx, all[i], edit, key)
		if err != nil {
			return err
		}
		if clause != "" {
			t.clauses = append(t.clauses, clause)
		}
	}

	t.clauses = append(t.clauses, dropIndexes(searchIndex, t.created, t.Changed)...)
	t.clauses = append(t.clauses, dropIndexes(copiedIndex, t.created, t.Retyped)...)
	t.clauses = append(t.clauses, addKey...)
	return nil
}

// planKey returns the clauses that drop the table's primary key, and those that add the next one. A
// surrogate stands for no key. It notes the affected columns in t.oldKey and t.Dropped.
func (t *editedTable) planKey(ctx context.Context, all []*column, wanted features.Redefinition) (drop, add []string, _ error) {
	if wanted.AddKey != nil {
		add = []string{"ADD PRIMARY KEY (" + nameList(wanted.AddKey) + ")"}
	}
	if !strings.Contains(t.created, "\n  PRIMARY KEY (") {
		return nil, add, nil
	}
	drop = []string{"DROP PRIMARY KEY"}

	written := slices.Clone(wanted.Drop)
	for _, c := range wanted.Columns {
		written = append(written, c.Name)
	}
	surrogate := findSurrogate(all, written)
	if surrogate != nil && add != nil {
		t.Dropped = append(t.Dropped, quoteName(surrogate.name))
		return append(drop, "DROP COLUMN "+quoteName(surrogate.name)), add, nil
	}
	if surrogate != nil || !wanted.DropKey {
		return nil, nil, nil
	}

	for _, c := range all {
		if c.primary {
			t.oldKey = append(t.oldKey, quoteName(c.name))
		}
	}
	if add != nil {
		return drop, add, nil
	}

	policy, err := readKeyPolicy(ctx, t.store)
	if policy.required {
		add = []string{addSurrogate}
	}
	return drop, add, err
}

var (
	// columnHead matches what SHOW CREATE TABLE has between a column's type and its other attributes.
	columnHead = regexp.MustCompile(`^((?: CHARACTER SET \w+)?(?: COLLATE \w+)?)(?: NOT NULL| NULL)?(?: DEFAULT NULL)?`)

	// jsonCheck matches the constraint with which MariaDB makes a LONGTEXT a JSON column.
	jsonCheck = regexp.MustCompile(` CHECK \(json_valid\(.*\)\)$`)
)

// editColumn returns the clause that drops or modifies a column, or "" if it needs none. It adds
// the column to t.Dropped if it is dropped, and to t.Changed if its type changes.
// key is the primary key that the table will have.
func (t *editedTable) editColumn(ctx context.Context, c *column, edit alter.Edit, key []string) (string, error) {
	if edit.Revert != nil {
		return t.revert(ctx, c, *edit.Revert)
	}
	if edit.Drop {
		t.Dropped = append(t.Dropped, quoteName(c.name))
		return "DROP COLUMN " + quoteName(c.name), nil
	}

	// MODIFY replaces the whole definition. Split the present one into the type with its collation,
	// and the other attributes, which are copied.
	attributes, found := c.attributes(t.created)
	head := columnHead.FindStringSubmatch(attributes)
	definition := c.declared + head[1]
	attributes = attributes[len(head[0]):]

	notNull := edit.NotNull(c.notNull)
	changes := notNull != c.notNull

	if edit.Source != nil {
		to := t.wantedType(c, *edit.Source, key)
		if edit.Widens {
			to, _ = c.holding(to)
		}

		// hasType ignores the collation of a column that is not yet in the key.
		becomesKey := edit.JoinsKey && to.collation != "" && to.collation != c.collation
		if !c.hasType(to) || becomesKey {
			var err error
			if definition, err = t.definitionOf(ctx, to); err != nil {
				return "", err
			}
			definition = strings.TrimSuffix(definition, " NULL")
			attributes = jsonCheck.ReplaceAllString(attributes, "")
			changes = true
			t.Changed = append(t.Changed, quoteName(c.name))
			if !c.keepsIndexesAs(to) {
				t.Retyped = append(t.Retyped, quoteName(c.name))
			}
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

// planForeignKeys decides which foreign keys between the tables must be dropped for the edits, and
// which are added again afterwards.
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

	// Also restore the foreign keys that an interrupted call has saved and dropped.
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
				if !strings.Contains(t.created, definition) && t.changesColumnOf(definition) {
					t.save(name, definition)
				}
			}
		}
	}
	return nil
}

// changesColumnOf reports whether a column of a saved foreign key has yet to get its new type. If not,
// the interrupted statement was completed, and a key that is missing now has been dropped on purpose.
func (t *editedTable) changesColumnOf(definition string) bool {
	_, columns, _ := strings.Cut(definition, " FOREIGN KEY ")
	columns, _, _ = strings.Cut(columns, " REFERENCES ")
	return slices.ContainsFunc(t.Changed, func(name string) bool { return strings.Contains(columns, name) })
}

// parentsFirst sorts each table after the tables that its saved foreign keys refer to, so that the
// referenced columns have their new types when a key is added again.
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

// planForeignKey decides what happens to fk, a foreign key from t to parent. It may add a clause to
// the parent's statement.
func (t *editedTable) planForeignKey(fk foreignKey, parent *editedTable) {
	if (alter.Link{Child: &t.Effects, Parent: &parent.Effects, Columns: fk.Columns, Referenced: fk.Referenced}).IsObsolete() {
		t.dropKeys = append(t.dropKeys, fk.name)
		return
	}

	// The referenced columns must stay unique when the parent loses its primary key.
	if alter.Overlap(fk.Referenced, parent.oldKey) {
		unique := "ADD UNIQUE (" + strings.Join(fk.Referenced, ", ") + ")"
		if !slices.Contains(parent.clauses, unique) {
			parent.clauses = append(parent.clauses, unique)
		}
	}

	// If one of its columns changes type, drop the foreign key and add it again with the edits.
	if alter.Overlap(fk.Columns, t.Changed) {
		start := "\n  CONSTRAINT " + quoteName(fk.name) + " FOREIGN KEY "
		if _, rest, found := strings.Cut(t.created, start); found {
			line, _, _ := strings.Cut(rest, "\n")
			t.dropKeys = append(t.dropKeys, fk.name)
			t.save(fk.name, strings.TrimSpace(start)+" "+strings.TrimSuffix(line, ","))
		}
	}
}

// save notes a foreign key that edit must add again.
func (t *editedTable) save(name, definition string) {
	if t.saved == nil {
		t.saved = map[string]string{}
	}
	t.saved[name] = definition
}

// dropForeignKeys drops the foreign keys in t.dropKeys, and returns the statement that does so. It
// first stores those to be added again, so that an interruption cannot lose them.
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

// edit alters the table and restores its saved foreign keys in one statement, which it returns. It
// then empties the savedKeysRecord.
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

// storeKeys writes the definitions of foreign keys to the table's savedKeysRecord, unless the
// record already has that content.
func (t *editedTable) storeKeys(ctx context.Context, keys map[string]string) error {
	data, err := json.Marshal(keys)
	if err != nil || slices.Equal(data, t.stored) {
		return err
	}

	err = t.Swap(ctx, upsert.Swap{Name: savedKeysRecord, Old: t.stored, New: data})
	t.stored = data
	return err
}

// run returns the ALTER TABLE statement with the given clauses, or nil if there are none. It also
// executes the statement, unless dryRun is set.
func (t *editedTable) run(ctx context.Context, clauses []string, dryRun bool) ([]string, error) {
	statements := alter.Statement(t.name, clauses)
	if dryRun || statements == nil {
		return statements, nil
	}
	return statements, t.whileAltering(ctx, func(conn *sql.Conn) error { return t.execAlter(ctx, conn, statements) })
}
