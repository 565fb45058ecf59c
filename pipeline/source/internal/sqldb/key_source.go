package sqldb

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/keyranges"
	"github.com/clinkctl/clinkctl/runstate"
)

// sessions implements keyranges.Database. Readers of any table reuse its connections.
type sessions struct {
	ctx     context.Context // bounds every reader
	dialect Dialect
	open    func() Keyed

	mu   sync.Mutex
	idle []Keyed // outside a transaction
}

// OpenRanges implements keyranges.Opener. The database must be Keyed.
func (s *snapshot) OpenRanges() keyranges.Database {
	return &sessions{ctx: s.ctx, dialect: s.dialect, open: s.db.(Keyed).NewSession}
}

// take returns an idle session or a new one.
func (all *sessions) take() Keyed {
	all.mu.Lock()
	defer all.mu.Unlock()

	last := len(all.idle) - 1
	if last < 0 {
		return all.open()
	}
	db := all.idle[last]
	all.idle = all.idle[:last]
	return db
}

// put keeps a session for another reader.
func (all *sessions) put(db Keyed) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.idle = append(all.idle, db)
}

// Close disconnects the idle sessions.
func (all *sessions) Close() (err error) {
	for _, db := range all.idle {
		err = errors.Join(err, db.Close())
	}
	all.idle = nil
	return err
}

// Table implements keyranges.Database.
func (all *sessions) Table(p plan.Plan, staged []runstate.Range) (source.Source, error) {
	t := &keyedTable{sessions: all, plan: p, boundaries: map[position]boundary{}}
	if err := json.Unmarshal(p.Source.Layout, &t.layout); err != nil {
		return nil, fmt.Errorf("decode the journaled layout of table %s: %w", p.Source.Table, err)
	}

	for _, r := range staged {
		var covered span
		if err := json.Unmarshal([]byte(r.Digest), &covered); err != nil {
			return nil, fmt.Errorf("decode a journaled range of table %s: %w", p.Source.Table, err)
		}
		t.boundaries[position{r.Split, r.From}] = covered.From
		t.boundaries[position{r.Split, r.To}] = covered.To
	}
	return t, nil
}

// position is a place in the journal's terms. It roughly counts the rows of a split, but only the
// boundary that belongs to it says which rows follow.
type position struct {
	split int
	at    int64
}

// boundary is a place between the keys of a split.
type boundary struct {
	After Bound `json:"after,omitempty"` // nil at the table's start, and at its end
	End   bool  `json:"end,omitempty"`   // no key of the split follows

	// Sample has checksums of some keys before it, as they were in the range that ends here.
	Sample []string `json:"sample,omitempty"`
}

// span is the content of runstate.Range.Digest: the keys that a checkpoint has read of a split.
type span struct {
	From boundary `json:"from"`
	To   boundary `json:"to"`
}

// keyedTable is the source.Source for the unstaged ranges of a table.
type keyedTable struct {
	sessions   *sessions
	plan       plan.Plan
	layout     layout
	boundaries map[position]boundary // at both ends of each staged range

	mu       sync.Mutex
	warnings []message.Message // collected by readers until Check is called
}

// gap returns the keys of a range that no checkpoint covers. Its neighbours determine them, so it
// overlaps neither, whatever has happened to the rows since.
func (t *keyedTable) gap(r runstate.Range) (span, error) {
	low, high := t.layout.splitBounds(r.Split)

	from, hasPredecessor := t.boundaries[position{r.Split, r.From}]
	if r.From == 0 {
		from = boundary{After: low}
	} else if !hasPredecessor {
		return span{}, source.ErrNotReplayable
	}

	to, hasSuccessor := t.boundaries[position{r.Split, r.To}]
	if r.To == runstate.Endless {
		to = boundary{After: high, End: true}
	} else if !hasSuccessor {
		return span{}, source.ErrNotReplayable
	}

	return span{from, to}, nil
}

// Size implements source.Source. It is never 0, so that subtasks share the splits of a table whose
// rows were underestimated.
func (t *keyedTable) Size(r runstate.Range) int64 {
	splitRows := t.layout.Rows / int64(len(t.layout.Cuts)+1)
	rows := min(r.To, splitRows) - r.From
	return max(1, rows*TypicalCellBytes*int64(len(t.plan.Columns)))
}

// Check implements source.Source. Staged rows may change, so it only returns the new warnings.
func (t *keyedTable) Check(context.Context, []runstate.Range) ([]message.Message, error) {
	t.mu.Lock()
	defer t.mu.Unlock()

	warnings := t.warnings
	t.warnings = nil
	return warnings, nil
}

func (t *keyedTable) warn(warnings []message.Message) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.warnings = append(t.warnings, warnings...)
}

// The remaining methods of source.Source concern files, or a run that has yet to begin.

func (*keyedTable) Head(context.Context) ([]byte, error) { return nil, nil }
func (*keyedTable) Copies(context.Context) (bool, error) { return false, nil }

func (*keyedTable) Split(context.Context) ([]runstate.Split, error) {
	return nil, errors.ErrUnsupported
}

func (*keyedTable) Infer(context.Context) ([]columnar.Column, error) {
	return nil, errors.ErrUnsupported
}
