package sqldb

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/sources/keyranges"
	"github.com/clinkctl/clinkctl/runstate"
)

// Keyed is a Database whose tables can be read in ranges of their primary keys.
type Keyed interface {
	Database
	// Define describes a table that the snapshot has locked.
	Define(ctx context.Context, r Relation) (Definition, error)
	// NewSession returns another session for the same URL. It does not connect.
	NewSession() Keyed
	// UsePlan makes the session's next snapshot one of the given plan's table.
	UsePlan(p plan.Plan)
}

// Definition is what must stay the same while a table is read in ranges.
type Definition struct {
	// Key has as many leading columns of the primary key as can bound a range. They are never NULL.
	Key []KeyColumn
	// Facts changes with anything that changes the order of the keys or the form of the rows.
	Facts string
	// Storage returns an ID for each part that stores the table's rows. A part that is truncated,
	// swapped or rebuilt loses its ID, as far as the server shows that. It needs the snapshot's lock.
	Storage func(context.Context) ([]string, error)
	// Scope selects the table's rows in later snapshots too.
	Scope Relation
}

// layout is what a run journals about a table before it reads any range.
type layout struct {
	Table      string `json:"table"` // with Only and Filter, the Definition's Scope
	Only       bool   `json:"only,omitempty"`
	Filter     string `json:"filter,omitempty"`
	Definition string `json:"definition"` // the digest of its Facts
	KeyColumns int    `json:"key_columns,omitempty"`

	Storage []string `json:"storage,omitempty"` // as in its Definition

	Cuts []Bound `json:"cuts,omitempty"` // between its splits
	Rows int64   `json:"rows,omitempty"` // an estimate
}

// splitBounds returns the bounds of one of the table's splits.
func (l layout) splitBounds(split int) (low, high Bound) {
	if split > 0 {
		low = l.Cuts[split-1]
	}
	if split < len(l.Cuts) {
		high = l.Cuts[split]
	}
	return low, high
}

// Divide implements keyranges.Divider.
func (s *snapshot) Divide(ctx context.Context) (d keyranges.Division, _ error) {
	db, ok := s.db.(Keyed)
	if !ok {
		return d, errors.ErrUnsupported
	}

	// This checks the privileges and estimates the rows.
	whole, err := s.SplitInto(ctx, 1)
	if err != nil {
		return d, err
	}
	defined, err := db.Define(ctx, s.relation)
	if err != nil {
		return d, s.failed(err)
	}

	l := layout{
		Table:      defined.Scope.Table,
		Only:       defined.Scope.Only,
		Filter:     defined.Scope.Filter,
		Definition: runstate.DigestOf([]byte(defined.Facts)),
		KeyColumns: len(defined.Key),
		Rows:       s.parts[0].Rows,
	}
	l.Storage, err = defined.Storage(ctx)
	if err != nil {
		return d, s.failed(err)
	}
	l.Cuts, err = s.sampleCuts(ctx, defined.Key, l.Rows)
	if err != nil {
		return d, s.failed(err)
	}

	d.Key = Key(defined.Key).names()
	for range len(l.Cuts) + 1 {
		d.Splits = append(d.Splits, whole[0])
	}
	d.Layout, err = json.Marshal(l)
	return d, err
}

// Divide implements keyranges.Divider for one of many tables.
func (t *table) Divide(ctx context.Context) (keyranges.Division, error) {
	return alone(ctx, t.set, t.s.Divide)
}

// sampledKeys is about how many keys sampleCuts reads.
const sampledKeys = 20_000

// sampleCuts returns the bounds that give each subtask a similar share of a table with the estimated
// number of rows. It returns none for MySQL, which cannot sample a table without reading it.
func (s *snapshot) sampleCuts(ctx context.Context, k Key, rows int64) (cuts []Bound, _ error) {
	if s.plan.Subtasks <= 1 || len(k) == 0 || s.dialect != Postgres {
		return nil, nil
	}

	sample := s.relation
	percent := min(100, 100*sampledKeys/float64(max(rows, 1)))
	sample.Table += fmt.Sprintf(" TABLESAMPLE SYSTEM (%f)", percent)
	keys, err := s.db.Query(ctx, k.InKeyOrder(s.dialect, sample, ""))
	if err != nil {
		return nil, err
	}

	parts := min(s.plan.Subtasks, len(keys.Rows))
	for i := 1; i < parts; i++ {
		cuts = append(cuts, BoundOf(keys.Rows[i*len(keys.Rows)/parts-1]))
	}
	return cuts, nil
}
