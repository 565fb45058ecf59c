// Package memtable is a database of tables in memory, for tests of the coordinator. The real upsert sink
// and mirror run above it, and it passes the same contract suites as the SQL connectors.
//
// It has transactions, primary keys, NOT NULL, and foreign keys that are checked after each statement.
// Values are stored as text, which must suit their column's scalar type.
package memtable

import (
	"fmt"
	"maps"
	"sync"

	"github.com/clinkctl/clinkctl/columnar"
)

// Row has the text of each value, by column. A column that it lacks is NULL.
type Row = map[string]string

// Table is the definition and the rows of a table. A column that is Required is NOT NULL.
type Table struct {
	Columns     []columnar.Column
	Key         []string
	ForeignKeys []ForeignKey
	Indexes     []string // each is a list of columns, such as "a, b"
	Rows        []Row
	Created     bool // by a job

	// Views has the views that use each column. As in PostgreSQL, a job cannot retype or drop it.
	Views map[string][]string
}

// ForeignKey makes a column refer to one of another table.
type ForeignKey struct {
	Column, Parent, Referenced string
}

// Fault is a set of ways in which one table fails.
type Fault int

// The faults.
const (
	NoFault      Fault = 0
	RefusesAlter Fault = 1 // its definition cannot be changed, as if another role owned it
	RejectsRows  Fault = 2 // no row can be written, as if a check constraint were false
)

// Database is the server. It is safe for concurrent use. Its methods act as a user would, so they
// bypass faults and interceptors.
type Database struct {
	mu     sync.Mutex
	state  *state // committed, and never modified
	faults map[string]Fault
	locks  map[record]*transaction
}

// New returns an empty database.
func New() *Database {
	empty := &state{tables: map[string]*table{}, records: map[record][]byte{}}
	return &Database{state: empty, faults: map[string]Fault{}, locks: map[record]*transaction{}}
}

// Clone returns what the database would have if all its clients died now.
func (db *Database) Clone() *Database {
	db.mu.Lock()
	defer db.mu.Unlock()
	return &Database{state: db.state, faults: maps.Clone(db.faults), locks: map[record]*transaction{}}
}

// SetFault makes a table fail until it is called with NoFault. The table need not exist yet.
func (db *Database) SetFault(name string, f Fault) {
	db.mu.Lock()
	defer db.mu.Unlock()
	db.faults[name] = f
}

func (db *Database) hasFault(name string, f Fault) bool {
	db.mu.Lock()
	defer db.mu.Unlock()
	return db.faults[name]&f != 0
}

// Table returns a copy of a table as it is committed.
func (db *Database) Table(name string) (_ Table, exists bool) {
	t := db.committed().tables[name]
	if t == nil {
		return Table{}, false
	}
	return t.clone().Table, true
}

// Create creates a table, which may have rows.
func (db *Database) Create(name string, definition Table) error {
	return db.update(func(s *state) error { return s.create(name, definition) })
}

// Edit changes a table, unless the result violates a constraint. A column that gets another name is
// a new column.
func (db *Database) Edit(name string, edit func(*Table)) error {
	return db.update(func(s *state) error {
		return s.edit(name, func(t *table) error {
			edit(&t.Table)
			return nil
		})
	})
}

// Drop drops a table if it exists. The records of its runs stay.
func (db *Database) Drop(name string) error {
	return db.update(func(s *state) error {
		delete(s.tables, name)
		return s.checkForeignKeys()
	})
}

func (db *Database) committed() *state {
	db.mu.Lock()
	defer db.mu.Unlock()
	return db.state
}

// update commits a change unless it fails.
func (db *Database) update(change func(*state) error) error {
	db.mu.Lock()
	defer db.mu.Unlock()
	next := db.state.clone()
	if err := change(next); err != nil {
		return err
	}
	db.state = next
	return nil
}

// URL is the destination of a job that writes to the database.
const URL = backendName + "://db"

// Call is a request to the database.
type Call struct {
	Name     string // such as "commit"
	Table    string // "" if it concerns several
	Modifies bool   // it can change what is committed
}

func (c Call) String() string { return fmt.Sprintf("%s %s", c.Name, c.Table) }

// Interceptor stands between a client and the database. It loses the request if it returns an error
// without calling send, and the reply if it returns one afterwards. Either ends the request's transaction.
// It is called concurrently.
type Interceptor func(c Call, send func() error) error
