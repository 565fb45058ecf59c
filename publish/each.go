package publish

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
)

// each calls do for every handle. It returns ErrStopped once a shutdown is requested.
func (s *Settler) each(ctx context.Context, handles []runstate.Handle, do func(context.Context, runstate.Handle) error) error {
	return s.all(ctx, handles, do, s.stopped)
}

// all calls do for every handle: concurrently at Wide sinks and across members, in order elsewhere. Problems do not
// stop the other handles and are returned together as *Unfinished. Any other error stops the loop
// once the calls in flight have returned.
func (s *Settler) all(ctx context.Context, handles []runstate.Handle, do func(context.Context, runstate.Handle) error, stopped func() bool) error {
	found := &findings{at: map[runstate.HandleID]int{}}
	for i, h := range handles {
		found.at[h.ID()] = i
	}
	members := len(s.state().Begun.Streams) > 0
	if members && s.areIndependent(handles) {
		return allTogether(ctx, handles, found, do, stopped)
	}

	group, within := errgroup.WithContext(ctx)
	turns := make([]chan struct{}, len(s.Sinks))
	for i, sink := range s.Sinks {
		turns[i] = make(chan struct{}, features.Of(sink).WideFor(len(handles)))
	}
	halted := false
	if members {
		group.SetLimit(max(batch.Width, cap(turns[0])))
	}
	for _, h := range handles {
		if halted = stopped(); halted || within.Err() != nil {
			break
		}
		stall.From(ctx).Advance()
		turn := turns[h.Sink]
		if cap(turn) == 1 && !members {
			if err := found.take(do(ctx, h)); err != nil {
				return errors.Join(err, group.Wait())
			}
			continue
		}
		turn <- struct{}{}
		group.Go(func() error {
			defer func() { <-turn }()
			return found.take(do(ctx, h)) // not the group's context: a started call must finish
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil && !halted {
		return err
	}
	if halted {
		return errors.Join(ErrStopped, found.unfinished())
	}
	return found.unfinished()
}

// areIndependent reports whether each handle is the only one of a table, so that none has to wait for
// another.
func (s *Settler) areIndependent(handles []runstate.Handle) bool {
	seen := map[int]bool{}
	for _, h := range handles {
		if seen[h.Sink] || features.Of(s.Sinks[h.Sink]).Bytes != nil {
			return false
		}
		seen[h.Sink] = true
	}
	return true
}

// allTogether is Settler.all for independent handles, whose tables can combine their requests.
func allTogether(ctx context.Context, handles []runstate.Handle, found *findings, do func(context.Context, runstate.Handle) error, stopped func() bool) error {
	err := batch.UntilError(ctx, len(handles), batch.Width, func(ctx context.Context, i int) error {
		if stopped() {
			return ErrStopped
		}
		stall.From(ctx).Advance()
		return found.take(do(ctx, handles[i]))
	})

	if errors.Is(err, ErrStopped) {
		return errors.Join(err, found.unfinished())
	}
	return cmp.Or(err, ctx.Err(), found.unfinished())
}

// neverStop is for inspections, which continue during a graceful shutdown.
func neverStop() bool { return false }

// findings collects problems and reports them in handle order.
type findings struct {
	mu       sync.Mutex
	at       map[runstate.HandleID]int
	problems []Problem
}

// take records err if it is a Problem and returns it otherwise.
func (f *findings) take(err error) error {
	p, ok := errors.AsType[Problem](err)
	if !ok {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.problems = append(f.problems, p)
	return nil
}

func (f *findings) unfinished() error {
	slices.SortFunc(f.problems, func(a, b Problem) int { return f.at[a.Handle.ID()] - f.at[b.Handle.ID()] })
	return unfinished(f.problems)
}
