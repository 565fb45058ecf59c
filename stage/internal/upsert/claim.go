package upsert

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// ClaimRecord is the name of the metadata record that orders a table's runs.
const ClaimRecord = "upsert/claim"

// claim is the content of the ClaimRecord. It is a lock that lets one run at a time change the
// table, and it remembers the last writer, so that an older export does not overwrite a newer one.
// The IDs of runs and exports sort by the time at which they began.
type claim struct {
	Version int64    `json:"version"` // makes every value distinct
	Holder  claimant `json:"holder,omitzero"`
	Last    claimant `json:"last,omitzero"` // the latest former holder that committed
	Clock   int64    `json:"clock"`         // above every write timestamp of the former holders

	// Overtaken is an export that is newer than Last, but wrote before it. That happens only if Last
	// is a replace or a run that queues.
	Overtaken runstate.Token `json:"overtaken,omitempty"`
}

// newest returns the latest export, by its start, that has written to the table.
func (c claim) newest() runstate.Token { return max(c.Last.Export, c.Overtaken) }

// record notes that the run last has written to the table, with timestamps below clock.
// mayFollowNewer says that the run is allowed to write after a newer export, which is then
// remembered as Overtaken.
func (c *claim) record(last claimant, clock int64, mayFollowNewer bool) {
	newest := c.newest()
	c.Last = last
	c.Clock = max(c.Clock, clock)

	c.Overtaken = ""
	if mayFollowNewer && newest > last.Export {
		c.Overtaken = newest
	}
}

// Queues reports whether a run writes after a newer one instead of being superseded.
func (s Settings) Queues() bool { return s.Queue || s.VersionColumn != "" }

// claimant is a run that holds or has held the claim. An export may consist of several runs.
type claimant struct {
	Run    runstate.Token `json:"run"`
	Export runstate.Token `json:"export"`
	Owner  string         `json:"owner,omitempty"`
}

// Holder returns the run that holds the claim in a ClaimRecord, or "".
func Holder(record []byte) (runstate.Token, error) {
	var c claim
	err := json.Unmarshal(record, &c)
	return c.Holder.Run, err
}

// updateClaim reads the claim, calls change, and stores the result if change returns true. It starts
// over if another process has changed the claim in the meantime.
func (s *Sink) updateClaim(ctx context.Context, change func(*claim) (bool, error)) error {
	return untilSwapped(func() error {
		var c claim
		old, err := s.load(ctx, ClaimRecord, &c)
		if err != nil {
			return err
		}

		if changed, err := change(&c); err != nil || !changed {
			return err
		}

		c.Version++
		return s.swap(ctx, Swap{ClaimRecord, old, marshal(c)})
	})
}

// Claim implements stage.Claimer. It makes run the holder of the table's claim. It returns
// stage.ErrBusy if another run holds it, and stage.ErrSuperseded if a newer export has written to
// the table. A run that queues is never superseded, and a replace only if it might delete newer
// rows.
func (s *Sink) Claim(ctx context.Context, run, export runstate.Token, owner []byte) error {
	s.mu.Lock()
	futureExport := s.futureExport
	s.mu.Unlock()

	return s.updateClaim(ctx, func(c *claim) (bool, error) {
		r, err := s.receipt(ctx, run)
		if err != nil || c.Holder.Run == run {
			return false, err
		}

		// A run with a receipt has had its turn. It needs another only if it was suspended, after a
		// rejected row, before it had finished.
		needsAnotherTurn := r.Suspended && r.File != len(r.files)
		if r.stored != nil && !needsAnotherTurn {
			return false, nil
		}

		// An export from a host whose clock was ahead only seems to be newer.
		newerHasWritten := c.newest() > export && c.newest() != futureExport
		switch {
		case c.Holder.Run != "":
			return false, stage.ErrBusy
		case s.replaces() && r.Suspended:
			// The run has already decided to commit. Sink.replace compares it with the newer runs.
		case s.replaces():
			if err := s.checkReplace(ctx, run); err != nil {
				return false, err
			}
		case newerHasWritten && c.Last.Run != run && !s.cfg.Queues():
			return false, Superseded(c.newest())
		}

		c.Holder = claimant{Run: run, Export: export, Owner: string(owner)}
		return true, nil
	})
}

// Superseded returns the error for a run that a newer one has overtaken.
func Superseded(newer runstate.Token) error {
	return fmt.Errorf("%w: the newer run %s has already written", stage.ErrSuperseded, newer)
}

// Release implements stage.Claimer. If run holds the claim, it frees the claim, and records run as
// the table's last writer unless it has certainly changed nothing.
func (s *Sink) Release(ctx context.Context, run runstate.Token) error {
	return s.updateClaim(ctx, func(c *claim) (bool, error) {
		if c.Holder.Run != run {
			return false, nil
		}

		r, err := s.receipt(ctx, run)
		if r.stored != nil {
			// Without atomic batches, even a rejected first batch may have written some rows.
			changedNothing := r.Suspended && r.rows() <= 0 && r.Missing <= 0 && s.cfg.Atomic
			if !changedNothing {
				clock := r.Base + totalRows(r.files) + 1
				c.record(claimant{Run: run, Export: c.Holder.Export}, clock, s.cfg.Queues() || s.replaces())
			}
		}

		c.Holder = claimant{}
		return true, err
	})
}

// Holder implements features.Stepper.
func (s *Sink) Holder(ctx context.Context) (run runstate.Token, progress string, err error) {
	holder, progress, err := s.holder(ctx)
	return holder.Run, progress, err
}

// holder returns the holder of the claim, or a zero claimant. progress is an opaque value that
// changes whenever the holder advances its receipt or sends a heartbeat.
func (s *Sink) holder(ctx context.Context) (_ claimant, progress string, _ error) {
	var c claim
	if _, err := s.load(ctx, ClaimRecord, &c); err != nil || c.Holder.Run == "" {
		return claimant{}, "", err
	}

	receipt, err := s.get(ctx, receiptRecord(c.Holder.Run))
	return c.Holder, fmt.Sprintf("%s%d", receipt, c.Version), err
}

// Claimant implements stage.Claimer. It returns the holder of the claim, or nil. Unless that is
// self, it watches the holder's receipt and heartbeat, and reports it as dead if neither changes
// within Config.Watch.
func (s *Sink) Claimant(ctx context.Context, self runstate.Token) (*stage.Transaction, error) {
	const polls = 30
	var first string
	for poll := 0; ; poll++ {
		holder, progress, err := s.holder(ctx)
		if err != nil || holder.Run == "" {
			return nil, err
		}

		if poll == 0 {
			first = progress
		}
		if live := holder.Run == self || progress != first; live || poll == polls {
			return &stage.Transaction{ID: ClaimRecord, Run: holder.Run, Owner: []byte(holder.Owner), Dead: !live}, nil
		}

		if err := retry.Sleep(ctx, s.cfg.Watch/polls); err != nil {
			return nil, err
		}
	}
}
