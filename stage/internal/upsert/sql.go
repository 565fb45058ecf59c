package upsert

import (
	"context"
	"slices"
)

// SQLTable is a Table with transactions and constraints. Its Apply calls the function Apply.
type SQLTable interface {
	Table
	Traits() Traits

	// Begin starts a transaction in which constraints are deferred if they can be. With trial, the
	// transaction only tries rows while the source is read, and may be idle for any length of time
	// unless it is an ExpiringTx.
	Begin(ctx context.Context, trial bool) (Tx, error)

	// ScanReferences visits each pair of the table's rows that a chain of foreign keys connects,
	// such as one of Traits.Chains. The keys have the same form as in Scan.
	ScanReferences(ctx context.Context, chain Chain, visit func(child, parent Tuple) error) error
}

// Identifier finds the keys that a server treats as equal.
type Identifier interface {
	// Identify returns a value for each operation that is equal for equal keys, also between calls.
	Identify(ctx context.Context, ops []Op) ([][]byte, error)
}

// Tx is a transaction. The ops of a call are not empty and have distinct keys.
// Errors are those of Table.Apply, but a stage.Violation need not have a Seq. After a violation, the
// caller rolls back to a savepoint.
type Tx interface {
	Identifier
	// Exec runs a savepoint statement.
	Exec(ctx context.Context, statement string) error
	// Swap changes a metadata record as part of the transaction; see Metadata.Swap.
	Swap(ctx context.Context, s Swap) error

	// Upsert inserts or updates the row of each operation.
	Upsert(ctx context.Context, ops []Op, form Form) error
	// Delete returns how many rows the server has deleted, not counting cascades of foreign keys.
	Delete(ctx context.Context, ops []Op) (int64, error)
	// Move updates the row with the key From of each operation, giving it the new key and values. It
	// returns the operations for which there is no such row.
	Move(ctx context.Context, ops []Op) (absent []Op, err error)
	// Outdated reports for each operation whether its key's row has a higher version. NULL is the
	// lowest version. Keys may be repeated. With lock, it also locks the rows.
	Outdated(ctx context.Context, ops []Op, lock bool) ([]bool, error)

	// Check checks the deferred constraints, and stops deferring them.
	Check(ctx context.Context) error
	// Commit commits the transaction. completed lists the files whose last rows it has applied.
	Commit(ctx context.Context, completed []File) error
	// Rollback must always be called, also after Commit.
	Rollback()
}

// Form is a way to write an upsert in SQL. A table that cannot use the requested form uses another.
type Form int

// The forms.
const (
	Fastest    Form = iota // Merged where it is known to give the result of Separately
	Separately             // update the keys that exist, and insert the others
	Merged                 // one INSERT with a conflict clause
)

// Traits says how the rows of a table depend on each other.
type Traits struct {
	Name    string // the table's name, as in a ForeignKey
	Keyed   bool   // rows are upserted by key, not appended
	Version int    // the version column's position in Op.Values, from 1; 0 if there is none
	// Collation is that of a key column whose different strings it may treat as equal, or "".
	Collation string
	// Sequential means that Fastest accepts equal keys and applies them in order.
	Sequential bool

	// SelfReferences is set if rows should be sorted so that each follows the one that it refers to.
	SelfReferences []SelfReference

	// SelfReferencing means that the table has a foreign key to itself.
	SelfReferencing bool

	// Ordered means that dropping overwritten operations or reordering them could change the result,
	// through a foreign key's action.
	Ordered bool

	// RowByRow means that even writing several rows in one statement could change the result.
	RowByRow bool

	// Chains are the paths along which a delete removes, or is prevented by, another row of the
	// table.
	Chains []Chain

	Referrers []ForeignKey // the foreign keys of other tables to this one
	Keys      []ForeignKey // at least all foreign keys that lead to the table, directly or not
	Columns   []string     // the quoted names of the fields of Op.Key, and then of Op.Values
}

// Action is the effect of a foreign key when the referenced row changes.
type Action int

// The actions. Those from Cascade on change the referring rows.
const (
	Restrict Action = iota
	Tolerate        // the key is checked when the batch ends
	Cascade
	Overwrite // SET NULL or SET DEFAULT
)

// ForeignKey is a constraint of the table Child. All names are quoted.
type ForeignKey struct {
	Child, Parent       string
	Columns, Referenced []string
	OnDelete, OnUpdate  Action
	Deferrable          bool
	Inherited           bool // it is a partition's copy of another key

	Root         TableName // names Child or, if that is a partition, its whole table
	KeptOnDelete []string  // those of Columns that OnDelete does not overwrite
	Drop         string    // the statement that removes the key
	Name         string    // of the constraint, quoted; only package sqlsink needs it
	Link         string    // names the key in a message
	RowSecurity  bool      // policies may hide rows of Child from the user, but not from the key's action
}

// acts reports whether the key can change the referring rows.
func (fk ForeignKey) acts() bool { return max(fk.OnDelete, fk.OnUpdate) >= Cascade }

// TableName is a table's name in the forms that find its metadata records.
type TableName struct {
	Qualified string // as in Traits.Name
	Schema    string // quoted
	Bare      string // unquoted
}

// Chain is a path of foreign keys. The child of each is the parent of the next.
type Chain []ForeignKey

// From returns the FROM clause that joins the chain's first parent, as t, to its last child, as c.
func (c Chain) From() string {
	// The tables in between get the aliases t_, t__ and so on.
	from, parent := " FROM "+c[0].Parent+" t", "t"
	for i, fk := range c {
		child := parent + "_"
		if i == len(c)-1 {
			child = "c"
		}
		from += " JOIN " + fk.Child + " " + child + " ON " + Join(fk.Columns, " AND ", func(j int, name string) string {
			return child + "." + name + " = " + parent + "." + fk.Referenced[j]
		})
		parent = child
	}
	return from
}

// TraitsOf derives a table's traits from the foreign keys that lead to it, directly or not. An
// upsert may change the columns in values. It may also change the spelling of the key columns in
// respelled, as from "a" to "A" under a case-insensitive collation.
func TraitsOf(table string, values, respelled []string, keys []ForeignKey) (t Traits) {
	t.Name, t.Keys = table, keys

	// affects has the tables whose changes can reach this table through the actions of foreign keys.
	affects := leadingTo(table, keys, ForeignKey.acts)
	for _, fk := range keys {
		if fk.Parent != table {
			continue
		}

		refersTo := func(columns []string) bool {
			return slices.ContainsFunc(fk.Referenced, func(name string) bool { return slices.Contains(columns, name) })
		}
		if fk.Child != table {
			t.Referrers = append(t.Referrers, fk)
		}
		t.SelfReferencing = t.SelfReferencing || fk.Child == table

		changesValue, changesSpelling := refersTo(values), refersTo(respelled)
		leadsBack := affects[fk.Child]
		if fk.acts() && (leadsBack || changesValue) {
			t.Ordered = true
		}
		if fk.OnUpdate == Overwrite && changesSpelling {
			t.Ordered = true
		}
		if fk.OnUpdate >= Cascade && leadsBack && (changesValue || changesSpelling) {
			t.RowByRow = true
		}
	}

	t.Chains = deleteChains(table, keys)
	return t
}

// deleteChains returns the paths of foreign keys from a table back to itself along which deleting a
// row removes, or is prevented by, another of its rows. No path passes through a table twice.
func deleteChains(table string, keys []ForeignKey) (chains []Chain) {
	deletes := func(fk ForeignKey) bool {
		prevents := fk.OnDelete == Restrict && fk.Child == table
		return fk.OnDelete == Cascade || prevents
	}
	reaches := leadingTo(table, keys, deletes)

	var extend func(chain Chain, parent string)
	extend = func(chain Chain, parent string) {
		for _, fk := range keys {
			if fk.Parent != parent || !deletes(fk) || !reaches[fk.Child] {
				continue
			}

			longer := append(slices.Clip(chain), fk)
			switch {
			case fk.Child == table:
				chains = append(chains, longer)
			case !slices.ContainsFunc(longer, func(earlier ForeignKey) bool { return earlier.Parent == fk.Child }):
				extend(longer, fk.Child)
			}
		}
	}
	extend(nil, table)
	return chains
}

// leadingTo returns the set of a table and its ancestors: the tables that it refers to, directly or
// not, through foreign keys for which follow returns true.
func leadingTo(table string, keys []ForeignKey, follow func(ForeignKey) bool) map[string]bool {
	found := map[string]bool{table: true}

	// Repeat until a pass finds no new table.
	for known := 0; known < len(found); {
		known = len(found)
		for _, fk := range keys {
			if found[fk.Child] && follow(fk) {
				found[fk.Parent] = true
			}
		}
	}
	return found
}
