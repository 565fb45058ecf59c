package memtable

import (
	"fmt"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// state is the content of a database. Clones share their tables, so a change replaces the table.
type state struct {
	tables  map[string]*table
	records map[record][]byte
	lastID  int // of tables and columns

	freshness map[string]features.Freshness // by table
}

// record names an entry of upsert.Metadata.
type record struct{ table, name string }

type table struct {
	Table
	id        int
	columnIDs map[string]int
}

func (s *state) clone() *state {
	return &state{tables: maps.Clone(s.tables), records: maps.Clone(s.records), lastID: s.lastID, freshness: s.freshness}
}

func (t *table) clone() *table {
	c := &table{id: t.id, columnIDs: maps.Clone(t.columnIDs)}
	c.Columns = slices.Clone(t.Columns)
	c.Key = slices.Clone(t.Key)
	c.ForeignKeys = slices.Clone(t.ForeignKeys)
	c.Indexes = slices.Clone(t.Indexes)
	c.Views = maps.Clone(t.Views)
	for _, row := range t.Rows {
		c.Rows = append(c.Rows, maps.Clone(row))
	}
	return c
}

func missing(name string) error {
	err := advice.Errorf("table %s does not exist; create it, or use %s", name, advice.Flags("--create-table"))
	return stage.Refuse(cause.MissingTable.Mark(err))
}

func violation(format string, args ...any) error {
	return &stage.Violation{Err: fmt.Errorf("%w: %s", stage.ErrRejected, fmt.Sprintf(format, args...))}
}

func (s *state) create(name string, definition Table) error {
	if s.tables[name] != nil {
		return fmt.Errorf("table %s exists", name)
	}
	s.lastID++
	s.tables[name] = &table{Table: definition, id: s.lastID}
	return s.edit(name, func(*table) error { return nil })
}

// edit changes a table and checks the constraints. After an error, the state must be discarded.
func (s *state) edit(name string, change func(*table) error) error {
	if s.tables[name] == nil {
		return missing(name)
	}
	t := s.tables[name].clone()
	if err := change(t); err != nil {
		return err
	}
	s.tables[name] = t
	s.numberColumns(t)
	if err := t.checkRows(); err != nil {
		return err
	}
	return s.checkForeignKeys()
}

// numberColumns gives IDs to the new columns of a table, and makes its key NOT NULL.
func (s *state) numberColumns(t *table) {
	ids := map[string]int{}
	for i, c := range t.Columns {
		ids[c.Name] = t.columnIDs[c.Name]
		if ids[c.Name] == 0 {
			s.lastID++
			ids[c.Name] = s.lastID
		}
		t.Columns[i].Required = c.Required || slices.Contains(t.Key, c.Name)
	}
	t.columnIDs = ids
}

// checkRows gives each value the form of its column's type, and removes those of dropped columns.
func (t *table) checkRows() error {
	keys := map[string]bool{}
	for _, row := range t.Rows {
		maps.DeleteFunc(row, func(name, _ string) bool { return t.columnIDs[name] == 0 })
		for _, c := range t.Columns {
			text, present := row[c.Name]
			if !present && c.Required {
				return violation("column %s is NOT NULL", c.Name)
			}
			if !present {
				continue
			}
			stored, err := canonical(c.Type, []byte(text))
			if err != nil {
				return violation("column %s: %v", c.Name, err)
			}
			row[c.Name] = string(stored)
		}
		key := tupleOf(row, t.Key)
		if len(t.Key) > 0 && keys[string(key)] {
			return violation("the key %s occurs twice", key)
		}
		keys[string(key)] = true
	}
	return nil
}

func (s *state) checkForeignKeys() error {
	for name, child := range s.tables {
		for _, fk := range child.ForeignKeys {
			parent := s.tables[fk.Parent]
			if parent == nil || parent.columnIDs[fk.Referenced] == 0 {
				return violation("a foreign key of %s needs the column %s of %s", name, fk.Referenced, fk.Parent)
			}
			for _, row := range child.Rows {
				value, present := row[fk.Column]
				isParent := func(other Row) bool { return other[fk.Referenced] == value }
				if present && !slices.ContainsFunc(parent.Rows, isParent) {
					return violation("a row of %s refers to the missing row %s of %s", name, value, fk.Parent)
				}
			}
		}
	}
	return nil
}

// foreignKeys returns those of all tables.
func (s *state) foreignKeys() (all []upsert.ForeignKey) {
	for _, name := range slices.Sorted(maps.Keys(s.tables)) {
		for _, fk := range s.tables[name].ForeignKeys {
			all = append(all, upsert.ForeignKey{Child: name, Parent: fk.Parent, Columns: []string{fk.Column}, Referenced: []string{fk.Referenced}})
		}
	}
	return all
}

// canonical returns the text that a column of a type stores for a value.
func canonical(t columnar.Type, text []byte) ([]byte, error) {
	if t.Kind.Spans() || t.Kind.Nested() {
		return text, nil
	}
	var v columnar.Vector
	if err := v.Parse(t, text); err != nil {
		return nil, err
	}
	return v.Append(nil, t, 0)
}

// tupleOf returns some values of a row.
func tupleOf(row Row, columns []string) (t upsert.Tuple) {
	for _, name := range columns {
		if text, present := row[name]; present {
			t = t.Append(append([]byte{}, text...))
		} else {
			t = t.Append(nil)
		}
	}
	return t
}

// assign sets some values of a row.
func assign(row Row, columns []string, values upsert.Tuple) {
	for i, value := range values.All() {
		if value == nil {
			delete(row, columns[i])
		} else {
			row[columns[i]] = string(value)
		}
	}
}

// find returns the index of the row that has some values, or -1.
func (t *table) find(columns []string, values upsert.Tuple) int {
	return slices.IndexFunc(t.Rows, func(row Row) bool { return slices.Equal(tupleOf(row, columns), values) })
}
