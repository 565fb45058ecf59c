// Package logtest has the contract suite for logs of changes, and a scripted database in memory that
// passes it, for tests of the coordinator.
//
// The database serves snapshots of one or many tables, integer cursors, and change capture with a slot,
// all through the code that the real connectors share.
package logtest

import (
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/table/migration"
)

// Row has the text of each value, by column. A column that it lacks is NULL.
type Row = map[string]string

// Table is the definition and the rows of a table. A column that is Required is NOT NULL.
type Table struct {
	Columns []columnar.Column
	Key     []string
	Rows    []Row
}

// Fault is a way in which one table fails.
type Fault int

// The faults.
const (
	NoFault    Fault = iota
	Unreadable       // the catalog shows that the role may not read it
	FailsScan        // that shows only when its rows are read, which its changes in the log do not need
	Locked           // another transaction keeps it out of every snapshot
)

// Database is the server. It is safe for concurrent use, but only one goroutine may write to it. Its
// methods act as the application would, so they bypass faults and interceptors. They panic if the
// script is invalid, as when it names a missing table.
//
// A position is a number of committed transactions.
type Database struct {
	mu      sync.Mutex
	log     []*transaction // which never change once they are in it
	open    *transaction   // within Transaction
	lastID  int            // of tables, columns and their versions
	slots   map[string]slot
	readers map[string]*changeLog // that have locked a slot
	faults  map[string]Fault
	margin  *int64 // see SetMargin

	// ListsNumbers means that a listing has the columns' numbers, as PostgreSQL's has. Set it between commands.
	ListsNumbers bool
}

// transaction is an entry of the log.
type transaction struct {
	events []event
	tables map[string]*table // after it
}

// event is a change of a row, or a truncate if it has neither row.
type event struct {
	table         *table // as it was defined then
	before, after Row
	partition     migration.Range // the rows that a truncate is limited to
}

// slot is what the server stores for a job.
type slot struct {
	start        int // where it was created
	acknowledged int
	lost         bool
}

// oldest returns the earliest position from which the slot can be read.
func (s slot) oldest() int { return max(s.start, s.acknowledged) }

// New returns an empty database.
func New() *Database {
	return &Database{slots: map[string]slot{}, readers: map[string]*changeLog{}, faults: map[string]Fault{}}
}

// Clone returns what the database would have if all its clients died now.
func (db *Database) Clone() *Database {
	db.mu.Lock()
	defer db.mu.Unlock()
	return &Database{log: slices.Clone(db.log), lastID: db.lastID, slots: maps.Clone(db.slots), readers: map[string]*changeLog{},
		faults: maps.Clone(db.faults), margin: db.margin}
}

// SetFault makes a table fail until it is called with NoFault. The table need not exist yet.
func (db *Database) SetFault(name string, f Fault) {
	db.mu.Lock()
	defer db.mu.Unlock()
	db.faults[name] = f
}

// SetMargin sets how many more transactions each slot claims to be able to retain. Call it between commands.
func (db *Database) SetMargin(transactions int64) { db.margin = &transactions }

func (db *Database) fault(name string) Fault {
	db.mu.Lock()
	defer db.mu.Unlock()
	return db.faults[name]
}

// Purge discards the log, which invalidates every slot.
func (db *Database) Purge() {
	db.mu.Lock()
	defer db.mu.Unlock()
	for name, s := range db.slots {
		s.lost = true
		db.slots[name] = s
	}
}

// Slots returns the names of the slots, sorted.
func (db *Database) Slots() []string {
	db.mu.Lock()
	defer db.mu.Unlock()
	return slices.Sorted(maps.Keys(db.slots))
}

// Acknowledged returns the highest position that has been acknowledged in any slot, or 0.
func (db *Database) Acknowledged() (position int) {
	db.mu.Lock()
	defer db.mu.Unlock()
	for _, s := range db.slots {
		position = max(position, s.acknowledged)
	}
	return position
}

// Position returns the end of the log.
func (db *Database) Position() int { return len(db.history()) }

// Tables returns a copy of the present tables, by name.
func (db *Database) Tables() map[string]Table { return db.TablesAt(db.Position()) }

// TablesAt returns a copy of the tables as they were at a position, by name.
func (db *Database) TablesAt(position int) map[string]Table {
	all := map[string]Table{}
	for name, t := range db.history()[:position].tables() {
		all[name] = t.clone().Table
	}
	return all
}

// history is the start of the log. It serves as a snapshot.
type history []*transaction

func (db *Database) history() history {
	db.mu.Lock()
	defer db.mu.Unlock()
	return db.log
}

func (h history) tables() map[string]*table {
	if len(h) == 0 {
		return nil
	}
	return h[len(h)-1].tables
}

// Call is a request to the database.
type Call struct {
	Name     string // such as "acknowledge"
	Table    string // "" unless it concerns one
	Modifies bool   // it can change a slot
}

func (c Call) String() string { return fmt.Sprintf("%s %s", c.Name, c.Table) }

// Interceptor stands between a client and the database. It loses the request if it returns an error
// without calling send, and the reply if it returns one afterwards. It is called concurrently.
type Interceptor func(c Call, send func() error) error
