package task

import (
	"context"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// Replay stages a journaled unit (one checkpoint of a subtask) again, with the same rows if the
// source is unchanged. subtasks is the number of subtasks that the unit's attempt used.
//
// Part and block boundaries depend on how much work the subtask had left, so Replay restores that
// assignment and stops where the unit ended.
func Replay(ctx context.Context, cfg Config, u runstate.UnitState, subtasks int) error {
	if len(u.Ranges) == 0 {
		return WriteEmpty(ctx, cfg, 0, u.Checkpoint)
	}

	cfg.Aggregated = nil             // the run has passed its checks
	cfg.Plan.Checkpoint.Interval = 0 // the clock must not end the unit early
	t, err := newTask(cfg)
	if err != nil {
		return err
	}

	// u.Round has the ranges that were divided among the attempt's subtasks. For a remote task,
	// whose number is above theirs, it has only that task's own ranges.
	assigned := slices.Clone(u.Round)
	if u.Subtask < subtasks {
		assigned = Assign(u.Round, subtasks, cfg.Source.Size)[u.Subtask]
	}

	// Skip what the subtask had read before this unit.
	first, work := u.Ranges[0], u.Ranges
	containsFirst := func(r runstate.Range) bool {
		return r.Split == first.Split && r.From <= first.From && first.To <= r.To
	}
	if i := slices.IndexFunc(assigned, containsFirst); i >= 0 {
		work = assigned[i:]
		work[0].From = first.From
	}

	s := t.newSubtask(Assignment{Subtask: u.Subtask, Checkpoint: u.Checkpoint, Ranges: work}, cfg.Workers)
	s.ctx = ctx
	s.until = &u.Ranges[len(u.Ranges)-1]

	err = s.fill(ctx)
	if err == nil && t.stopRequested() {
		err = publish.ErrStopped
	}
	if err == nil {
		err = s.prepare(ctx)
	}
	return errors.Join(err, s.closeReader(), s.discard(ctx))
}

// replayed reports whether a replay has reached the end of its unit.
func (in *input) replayed() bool {
	return in.until != nil && in.work[0].Split == in.until.Split && in.at >= in.until.To
}
