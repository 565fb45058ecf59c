package logtest

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
)

// table is one version of a table. A change replaces it.
type table struct {
	Table
	id       int
	numbers  map[string]int // of its columns; see origin.Column
	versions map[string]int // of their values: 0 for a column that was added without any
	defaults map[int]string // by column number: what it had in the earlier rows, unless that is NULL
	keys     []ForeignKey
	storage  int   // changes when its rows are rewritten
	pages    []int // the page of each row
	size     int   // the number of pages, including empty ones
}

func (t *table) clone() *table {
	c := &table{id: t.id, numbers: maps.Clone(t.numbers), versions: maps.Clone(t.versions), storage: t.storage, keys: slices.Clone(t.keys)}
	c.Columns = slices.Clone(t.Columns)
	c.pages = slices.Clone(t.pages)
	c.size = t.size
	c.defaults = maps.Collect(maps.All(t.defaults))
	c.Key = slices.Clone(t.Key)
	for _, row := range t.Rows {
		c.Rows = append(c.Rows, maps.Clone(row))
	}
	return c
}

func (t *table) names() (names []string) {
	for _, c := range t.Columns {
		names = append(names, c.Name)
	}
	return names
}

// column returns the index of a column that must exist.
func (t *table) column(name string) int {
	at := slices.Index(t.names(), name)
	if at < 0 {
		panic("logtest: there is no column " + name)
	}
	return at
}

// check panics if the rows violate the definition.
func (t *table) check() {
	keys := map[string]bool{}
	for _, row := range t.Rows {
		for name := range row {
			t.column(name)
		}
		for _, c := range t.Columns {
			if _, present := row[c.Name]; c.Required && !present {
				panic(fmt.Sprintf("logtest: the row %v lacks %s, which is NOT NULL", row, c.Name))
			}
		}
		key := valuesOf(row, t.Key)
		if len(t.Key) > 0 && keys[key] {
			panic("logtest: two rows have the key " + key)
		}
		keys[key] = true
	}
}

// valuesOf returns a text that is equal for rows that agree in some columns.
func valuesOf(row Row, columns []string) string {
	var values []string
	for _, name := range columns {
		values = append(values, row[name])
	}
	return fmt.Sprintf("%q", values)
}

// parseColumn reads a definition such as "id int64 key" or "name string not null".
func parseColumn(definition string) (_ columnar.Column, isKey bool) {
	definition, isKey = strings.CutSuffix(definition, " key")
	definition, notNull := strings.CutSuffix(definition, " not null")
	name, typeName, _ := strings.Cut(definition, " ")
	t, err := columnar.ParseType(typeName)
	if err != nil {
		panic(fmt.Sprintf("logtest: column %s: %v", name, err))
	}
	return columnar.Column{Name: name, Type: t, Required: isKey || notNull}, isKey
}

// Transaction commits together what a function writes. Otherwise each call is a transaction.
func (db *Database) Transaction(write func()) {
	if db.open != nil {
		write()
		return
	}
	db.open = &transaction{tables: maps.Collect(maps.All(db.history().tables()))}
	write()
	db.mu.Lock()
	defer db.mu.Unlock()
	db.log = append(db.log, db.open)
	db.open = nil
}

func (db *Database) nextID() int {
	db.mu.Lock()
	defer db.mu.Unlock()
	db.lastID++
	return db.lastID
}

// take removes a table that must exist from the open transaction.
func (db *Database) take(name string) *table {
	t := db.open.tables[name]
	if t == nil {
		panic("logtest: there is no table " + name)
	}
	delete(db.open.tables, name)
	return t
}

// put adds a table that must not exist to the open transaction.
func (db *Database) put(name string, t *table) {
	if db.open.tables[name] != nil {
		panic("logtest: the table " + name + " exists")
	}
	t.check()
	db.open.tables[name] = t
}

func (db *Database) edit(name string, change func(*table)) {
	db.Transaction(func() {
		t := db.take(name).clone()
		change(t)
		db.put(name, t)
	})
}

func (db *Database) record(t *table, before, after Row) {
	db.open.events = append(db.open.events, event{table: t, before: maps.Clone(before), after: maps.Clone(after)})
}

// Create creates a table. A column is its name, its type as in a job, and perhaps "not null" or "key":
//
//	db.Create("orders", "id int64 key", "total decimal(9,2) not null", "note string")
func (db *Database) Create(name string, columns ...string) {
	t := &table{id: db.nextID(), numbers: map[string]int{}, versions: map[string]int{}}
	for _, definition := range columns {
		AddColumn(definition)(db, t)
	}
	db.Transaction(func() { db.put(name, t) })
}

// Drop drops a table.
func (db *Database) Drop(name string) { db.Transaction(func() { db.take(name) }) }

// Rename renames a table.
func (db *Database) Rename(name, to string) { db.Transaction(func() { db.put(to, db.take(name)) }) }

// Insert adds rows.
func (db *Database) Insert(name string, rows ...Row) {
	db.edit(name, func(t *table) {
		for _, row := range rows {
			t.Rows = append(t.Rows, maps.Clone(row))
			t.pages = append(t.pages, t.newPage())
			db.record(t, nil, row)
		}
	})
}

// Update sets some values in the rows that have all values of where.
func (db *Database) Update(name string, where, set Row) {
	db.changeRows(name, where, true, func(row Row) Row {
		maps.Copy(row, set)
		return row
	})
}

// Delete removes the rows that have all values of where.
func (db *Database) Delete(name string, where Row) {
	db.changeRows(name, where, true, func(Row) Row { return nil })
}

// changeRows replaces each row that has all values of where, or deletes it for nil. The foreign keys then act.
func (db *Database) changeRows(name string, where Row, isLogged bool, change func(Row) Row) {
	db.Transaction(func() {
		var events []event
		db.edit(name, func(t *table) {
			for i, row := range t.Rows {
				if matches(row, where) {
					t.Rows[i] = change(maps.Clone(row))
					events = append(events, event{table: t, before: row, after: maps.Clone(t.Rows[i])})
					if isLogged { // as in InnoDB, the action of a foreign key leaves a row in its place
						t.pages[i] = t.newPage()
					}
				}
			}
			for i, row := range slices.Backward(t.Rows) {
				if row == nil {
					t.Rows = slices.Delete(t.Rows, i, i+1)
					t.pages = slices.Delete(t.pages, i, i+1)
				}
			}
		})
		if isLogged {
			db.open.events = append(db.open.events, events...)
		}
		for _, e := range events {
			db.cascade(name, e)
		}
	})
}

// Truncate removes all rows, with one entry in the log.
func (db *Database) Truncate(name string) {
	db.edit(name, func(t *table) {
		t.Rows = nil
		t.pages = nil
		db.record(t, nil, nil)
	})
}

func matches(row, where Row) bool {
	for name, wanted := range where {
		if value, present := row[name]; !present || value != wanted {
			return false
		}
	}
	return true
}
