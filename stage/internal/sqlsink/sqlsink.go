// Package sqlsink has the rules for SQL tables that do not depend on a server. A table set is a job of many
// tables, its members. One more sink, the root, holds the commit records, and loads the appended and replaced
// members in one transaction.
//
//   - [TableSets] names the members, and gives them the keys of their sources.
//   - [Graph] orders tables by their foreign keys, and says when their rows may be replaced.
//   - [Joint] has the steps of the root's transaction.
//
// A connector implements [Store], and returns the result of [Open] from its backend. Package upsert then stages
// and applies the rows. PostgreSQL appends and replaces through its own prepared transactions, so it supplies
// a [JointTx] and a Graph instead.
package sqlsink

import (
	"context"
	"errors"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// Store is a connector's open table, or the root of a table set.
type Store interface {
	upsert.Store
	Rows
	stage.Warner
	stage.Populated
	features.NotePruner

	// Info describes the store, without any I/O.
	Info() Info
	// Absent reports whether the table is known not to exist.
	Absent(ctx context.Context) (bool, error)
	// ReferringKeys returns the foreign keys whose parent is the table. They may come from a cache.
	ReferringKeys(ctx context.Context) ([]upsert.ForeignKey, error)
	// ForgetKeys empties that cache.
	ForgetKeys(ctx context.Context)
	// BeginJoint starts the transaction of a joint load.
	BeginJoint(ctx context.Context) (upsert.JointTx, error)
	// ExplainBusy turns an error that another transaction's lock has caused into stage.ErrBusy, and returns
	// any other unchanged.
	ExplainBusy(err error) error
}

// Tables is the stage.Backend.Tables of a SQL connector.
type Tables interface {
	stage.Tables
	features.Redefiner
	features.KeyReader
	features.RowFinder
	features.JSONTables
}

// MirrorTables is the Tables of a connector whose tables can be mirrors.
type MirrorTables interface {
	Tables
	features.Migrator
	features.DefinitionKeeper
	features.ConstraintFinder
	features.FreshnessWriter
}

// Info describes a Store.
type Info struct {
	upsert.Settings
	Role    Role
	Server  string // the product, for messages
	To      string // the destination's URL
	Name    string // the table's quoted name
	Catalog string // its name in a upsert.ForeignKey, which is the same for all its spellings

	Defers bool // a load can defer a foreign key that is DEFERRABLE

	// Session has the options, by name, that must be equal for all tables of a transaction.
	Session map[string]string
}

// Role is a place's part in a table set.
type Role int

// The roles.
const (
	Single    Role = iota // not part of a set
	SetMember             // one table of a set
	SetRoot               // holds the set's commit records, and has no table
)

// RoleOf returns the role of a place.
func RoleOf(at stage.Place) Role {
	switch {
	case at.Tables != "":
		return SetRoot
	case at.Under != "":
		return SetMember
	}
	return Single
}

// Table is a table that commits by itself: one outside a table set, or an upserted member.
type Table struct {
	*upsert.Sink
	Status
}

// Member is an appended or replaced table of a table set, which its Root loads.
type Member struct {
	upsert.Member
	Status
}

var (
	_ stage.Table          = Table{} // it also appends and replaces
	_ stage.Table          = Member{}
	_ features.JointLoader = (*Root)(nil)
)

// Open returns the Table, Member or *Root that a store's role and mode need. It closes the store on failure.
func Open(ctx context.Context, cfg upsert.Config, store Store, create bool) (stage.Sink, error) {
	info := store.Info()
	cfg.Settings, cfg.Atomic = info.Settings, true
	core, err := upsert.Open(ctx, cfg, store, create)
	if err != nil {
		return nil, err
	}
	if info.Role == SetRoot {
		return newRoot(core, store), nil
	}

	dropped, err := store.Absent(ctx)
	if err != nil {
		return nil, errors.Join(err, core.Close())
	}

	status := Status{NotePruner: store, table: store, dropped: dropped}
	if info.Role == SetMember && info.Mode != "upsert" {
		return Member{core, status}, nil
	}
	return Table{core, status}, nil
}

// Status has the methods that report on a table. Each kind of table sink embeds it.
type Status struct {
	features.NotePruner
	table   Store
	dropped bool
}

// Warnings implements stage.Warner.
func (s Status) Warnings() []message.Message { return s.table.Warnings() }

// Dropped implements stage.Droppable.
func (s Status) Dropped() bool { return s.dropped }

// HasRows implements stage.Populated.
func (s Status) HasRows(ctx context.Context) (bool, error) { return s.table.HasRows(ctx) }

// ReplaceableRows implements features.Replaceable.
func (s Status) ReplaceableRows(ctx context.Context, limit int64) (int64, error) {
	if found, err := s.table.HasRows(ctx); err != nil || !found {
		return 0, err
	}
	return CountReplaced(ctx, s.table.Info().Name, s.table, limit)
}

// storeOf returns the store of any kind of table sink.
func storeOf(table stage.Sink) Store {
	return features.Of(table).Sink.(interface{ tableStore() Store }).tableStore()
}

func (s Status) tableStore() Store { return s.table }
