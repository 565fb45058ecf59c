package upsert

import (
	"context"
	"fmt"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/internal/table/scope"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// A replace deletes the rows in its scope, which is replace_where or the whole table, and inserts
// its own. Like an upsert, it holds the table's claim to keep other runs out, and records its
// progress in a receipt. Unlike an upsert, it applies all its rows in one transaction.

// Clearer is a Tx of a table that supports mode replace.
type Clearer interface {
	// Clear deletes the rows in the store's scope, and returns their number.
	Clear(ctx context.Context) (int64, error)
}

// replaced is the part of a receipt that describes a finished replace.
type replaced struct {
	Scope   string `json:"scope,omitempty"`
	Removed int64  `json:"removed"`
	Dropped bool   `json:"dropped,omitempty"` // a newer replace covers it, so it changed nothing
}

func (s *Sink) replaces() bool { return s.cfg.Mode == "replace" }

// Removed implements stage.Replacer. It returns how many rows the run has deleted, which is known
// only once the replace has finished.
func (s *Sink) Removed(ctx context.Context, run runstate.Token) (rows int64, known bool, err error) {
	r, err := s.receipt(ctx, run)
	if r.Replaced == nil {
		return 0, false, err
	}
	return r.Replaced.Removed, true, err
}

// overtaker returns a newer run whose rows the replace run might delete, or "". It prefers a newer
// replace that covers the whole scope, and then sets covers.
//
// Appends and upserts count only if they began at or after since, in Unix seconds. They do not count
// during the replace's first attempt, or a frequent job would keep it from ever committing.
func (s *Sink) overtaker(ctx context.Context, run runstate.Token, since int64) (newer runstate.Token, covers bool, err error) {
	ours, err := scope.Parse(s.cfg.ReplaceWhere)
	if err != nil {
		return "", false, err
	}
	names, err := s.list(ctx, receiptRecord(""))
	if err != nil {
		return "", false, err
	}

	// Run IDs sort by start time. An export from a host whose clock was ahead only seems to be
	// newer.
	s.mu.Lock()
	latest := max(run, s.futureExport)
	firstAttempt := s.firstAttempt == run
	s.mu.Unlock()

	var commits []Commit
	for _, name := range names {
		other := runstate.Token(strings.TrimPrefix(name, receiptRecord("")))
		if other <= latest {
			continue
		}

		var r receipt
		if _, err := s.load(ctx, name, &r); err != nil {
			return "", false, err
		}
		switch {
		case r.Replaced == nil && r.Upserts+r.Deletes > 0 && other.Began().Unix() >= since:
			commits = append(commits, Commit{Run: other})
		case r.Replaced != nil && !r.Replaced.Dropped:
			theirs, err := scope.Parse(r.Replaced.Scope)
			if err != nil {
				return "", false, fmt.Errorf("decode the metadata record %s: %w", name, err)
			}
			commits = append(commits, Commit{Run: other, Replaces: true, Scope: theirs})
		}
	}

	found, covers := Replacement{Scope: ours, Overlaps: ours.Overlaps, SparesAdded: !firstAttempt}.Overtaker(commits)
	return found.Run, covers, nil
}

// checkReplace returns stage.ErrSuperseded if a replace might delete the rows of a newer run. It is
// called before the commit decision, while the run can still be aborted.
func (s *Sink) checkReplace(ctx context.Context, run runstate.Token) error {
	newer, _, err := s.overtaker(ctx, run, 0)
	if newer != "" {
		return Superseded(newer)
	}
	return err
}

// replace applies a run that has decided to commit, completely or not at all.
func (s *Sink) replace(ctx context.Context, r receipt, handles []runstate.Handle) error {
	if len(r.Fenced) > 0 || len(handles) != len(r.files) {
		return fmt.Errorf("%w: some of the run's rows were declared lost, so it cannot replace any", stage.ErrRejected)
	}

	// Base, in microseconds, dates the creation of the receipt.
	dropped, err := s.yieldToNewer(ctx, &r, r.Base/1_000_000)
	if err != nil {
		return err
	}
	if dropped {
		return s.swap(ctx, r.advance())
	}

	// Other processes see no progress in the receipt until the transaction commits.
	stopHeartbeat := s.Heartbeat(ctx, r.run)
	defer stopHeartbeat()
	return s.guarded(ctx, func() error { return s.loadAtomically(ctx, r, handles) })
}

// yieldToNewer checks a replace that has decided to commit against newer runs. If a newer replace
// covers its scope, it is dropped: r is completed without any rows, and the caller must store it. If
// it might delete other newer rows, yieldToNewer fails. See overtaker for since.
func (s *Sink) yieldToNewer(ctx context.Context, r *receipt, since int64) (dropped bool, _ error) {
	newer, covers, err := s.overtaker(ctx, r.run, since)
	if covers {
		r.File = len(r.files)
		r.Replaced = &replaced{Scope: s.cfg.ReplaceWhere, Dropped: true}
	} else if newer != "" {
		err = cause.Tag(fmt.Errorf("%w: the newer run %s has written to the table since this replace was interrupted, and its rows might be deleted", stage.ErrRejected, newer), stage.ErrSuperseded)
	}
	return covers, err
}

// opSource visits operations, which are valid only during the visit.
type opSource func(visit func(Op) error) error

// rowsOf returns every row of the handles, in source order.
func (s *Sink) rowsOf(ctx context.Context, handles []runstate.Handle) opSource {
	return func(visit func(Op) error) (err error) {
		var seq int64
		for i := 0; i < len(handles) && err == nil; i++ {
			err = s.read(ctx, handles[i], 0, func(record []byte) error {
				op := decodeOp(record)
				seq++
				op.Seq = seq
				return visit(op)
			})
		}
		return err
	}
}

// inBatches visits rows in non-empty batches.
func (s *Sink) inBatches(rows opSource, visit func([]Op) error) error {
	var b buffer
	err := rows(func(op Op) error {
		b.add(op)
		if !s.full(&b) {
			return nil
		}
		defer b.reset()
		return visit(b.ops)
	})
	if err != nil || len(b.ops) == 0 {
		return err
	}

	return visit(b.ops)
}

// Heartbeat shows other processes that the run is alive while its receipt does not change. Until
// stop is called, it regularly rewrites the run's claim, whose version Claimant watches.
func (s *Sink) Heartbeat(ctx context.Context, run runstate.Token) (stop func()) {
	return retry.Every(ctx, s.cfg.Watch/4, func(ctx context.Context) {
		// If this fails, at worst another process takes the run for dead and waits for its
		// transaction.
		_ = s.updateClaim(ctx, func(c *claim) (bool, error) { return c.Holder.Run == run, nil })
	})
}
