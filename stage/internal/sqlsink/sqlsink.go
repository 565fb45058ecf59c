// Package sqlsink has the rules for SQL tables that do not depend on a server: which kind of sink a place
// needs, the default keys of a table set, the order of a joint load, and when rows may be replaced.
// Package upsert stages and applies the rows.
//
// A connector implements [Store], and returns the result of [Open] from its backend. A table set is a job
// of many tables, its members. One more sink, the [Root], holds the commit records, and loads the appended
// and replaced members in one transaction.
package sqlsink

import (
	"context"
	"errors"
	"fmt"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// Store is a connector's open table, or the root of a table set.
type Store interface {
	upsert.Store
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
	// Replaced selects the rows that a replace deletes. It returns stage.ErrRefused for an invalid scope.
	Replaced(ctx context.Context) (Selection, error)
	// QueryInt returns the first value of a query, or 0 if it has no rows. It returns stage.ErrUnverifiable
	// if the user may not run it.
	QueryInt(ctx context.Context, query string, args ...any) (int64, error)
	// BeginJoint starts the transaction of a joint load.
	BeginJoint(ctx context.Context) (upsert.JointTx, error)
	// ExplainBusy turns an error that another transaction's lock has caused into stage.ErrBusy, and returns
	// any other unchanged.
	ExplainBusy(err error) error
}

// Info describes a Store.
type Info struct {
	upsert.Settings
	Role    Role
	Server  string // the product, for messages
	To      string // the destination's URL
	Name    string // the table's quoted name
	Catalog string // its name in a upsert.ForeignKey, which is the same for all its spellings

	// Session has the options, by name, that must be equal for all tables of a transaction.
	Session map[string]string
}

// Selection is a SQL condition on a table's rows.
type Selection struct {
	Condition string
	Args      []any // the values of its parameters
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
		return &Root{Member: core, Warner: store, NotePruner: store, store: store}, nil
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
	old, err := s.table.Replaced(ctx)
	if err != nil {
		return 0, err
	}

	query := fmt.Sprintf("SELECT count(*) FROM (SELECT 1 FROM %s WHERE %s LIMIT %d) t", s.table.Info().Name, old.Condition, limit)
	return s.table.QueryInt(ctx, query, old.Args...)
}

// storeOf returns the store of any kind of table sink.
func storeOf(table stage.Sink) Store {
	return features.Of(table).Sink.(interface{ tableStore() Store }).tableStore()
}

func (s Status) tableStore() Store { return s.table }
