package logtest

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/internal/table/logstatus"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
	"github.com/clinkctl/clinkctl/stage"
)

// position is the stored form of a changes.Window's position.
type position struct {
	Slot   string                `json:"slot"`
	At     int                   `json:"at"`
	Commit int64                 `json:"commit"` // the highest changerows.Commit position so far
	Tables map[string]tableState `json:"tables"` // by Ref
}

// changeLog is a job's access to its slot.
type changeLog struct {
	*client
	ctx     context.Context // bounds every use of the server
	options plan.Changes
	present int    // where the log ended when the first window was read
	created string // the slot, if this log has created it
}

var _ interface {
	changes.Log
	changes.Subscription
} = (*changeLog)(nil)

func (l *changeLog) Next(p plan.Plan, r changes.Request) (changes.Batch, error) {
	b := &batch{session: &session{client: l.client}, log: l, request: r, rows: changerows.NewBuilder(r)}
	return changerows.OpenBatch(l.ctx, p, dialect, b, 1)
}

// locate returns the request's position, which without From has only the slot's name.
func (l *changeLog) locate(r changes.Request) (at position, _ error) {
	if r.From != nil {
		if err := json.Unmarshal(r.From, &at); err != nil {
			return at, fmt.Errorf("decode the stored position: %w", err)
		}
	}
	at.Slot = cmp.Or(l.options.Slot, at.Slot, "clinkctl_"+r.Job)
	return at, nil
}

// locked sends a request that needs the database's lock.
func (l *changeLog) locked(ctx context.Context, call Call, send func() error) error {
	return l.call(ctx, call, func() error {
		l.db.mu.Lock()
		defer l.db.mu.Unlock()
		return send()
	})
}

// slot returns a slot, or nil. With lock, it keeps other logs from using that name until Close.
func (l *changeLog) slot(ctx context.Context, name string, lock bool) (found *slot, _ error) {
	err := l.locked(ctx, Call{Name: "find slot"}, func() error {
		if s, exists := l.db.slots[name]; exists {
			found = &s
		}
		if !lock {
			return nil
		}
		if reader := l.db.readers[name]; reader != nil && reader != l {
			return cause.Tag(fmt.Errorf("another process is reading the slot %s", name), stage.ErrBusy)
		}
		l.db.readers[name] = l
		return nil
	})
	return found, err
}

func (l *changeLog) createSlot(ctx context.Context, name string) error {
	if !l.options.Create {
		return sqldb.Refusef("there is no slot %s; add --create-slot", name)
	}
	l.created = name // even if the reply is lost
	return l.locked(ctx, Call{Name: "create slot", Modifies: true}, func() error {
		l.db.slots[name] = slot{start: len(l.db.log)}
		return nil
	})
}

func (l *changeLog) dropSlot(ctx context.Context, name string) error {
	return l.locked(ctx, Call{Name: "drop slot", Modifies: true}, func() error {
		delete(l.db.slots, name)
		return nil
	})
}

func (l *changeLog) Status(ctx context.Context, r changes.Request) (*logstatus.Status, error) {
	at, err := l.locate(r)
	if err != nil {
		return nil, err
	}
	s, err := l.slot(ctx, at.Slot, false)
	if s == nil || err != nil {
		return nil, err
	}
	return &logstatus.Status{Slot: at.Slot, Retained: int64(l.db.Position() - s.oldest()), Margin: l.db.margin, Lost: s.lost}, nil
}

func (l *changeLog) Holds(ctx context.Context, name tablename.Name, column, value string) (holds bool, _ error) {
	err := l.call(ctx, Call{Name: "query", Table: name.Table}, func() error {
		rows := l.db.Tables()[name.Table].Rows
		holds = slices.ContainsFunc(rows, func(row Row) bool { return matches(row, Row{column: value}) })
		return nil
	})
	return holds && err == nil, err
}

func (l *changeLog) Acknowledge(ctx context.Context, stored json.RawMessage) error {
	at, err := l.locate(changes.Request{From: stored})
	if err != nil {
		return err
	}
	return l.locked(ctx, Call{Name: "acknowledge", Modifies: true}, func() error {
		s, exists := l.db.slots[at.Slot]
		if !exists {
			return fmt.Errorf("there is no slot %s", at.Slot)
		}
		s.acknowledged = max(s.acknowledged, at.At)
		l.db.slots[at.Slot] = s
		return nil
	})
}

// Protect has nothing to repair, because a slot rejects no writes.
func (l *changeLog) Protect(context.Context, plan.Plan, changes.Request) error { return nil }

func (l *changeLog) Drop(ctx context.Context, r changes.Request) ([]string, error) {
	at, err := l.locate(r)
	if err != nil {
		return nil, err
	}
	s, err := l.slot(ctx, at.Slot, !r.DryRun)
	if s == nil || err != nil {
		return nil, err
	}
	if !r.DryRun {
		err = l.dropSlot(ctx, at.Slot)
	}
	return []string{"slot " + at.Slot}, err
}

func (l *changeLog) Created() string {
	if l.created == "" {
		return ""
	}
	return "slot " + l.created
}

func (l *changeLog) Undo(ctx context.Context) error {
	if l.created == "" {
		return nil
	}
	return l.dropSlot(ctx, l.created)
}

func (l *changeLog) RestartFlags() shell.Words {
	if l.options.Create {
		return nil
	}
	return shell.Format("--create-slot")
}

// Close is not a Call, because the server also frees the locks of a connection that it loses.
func (l *changeLog) Close() error {
	l.db.mu.Lock()
	defer l.db.mu.Unlock()
	for name, reader := range l.db.readers {
		if reader == l {
			delete(l.db.readers, name)
		}
	}
	return nil
}
