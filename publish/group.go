package publish

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// publishGroups commits the handles at each GroupPublisher. It returns the outcome at each sink that it
// has tried. A failure at one sink does not stop the others.
func (s *Settler) publishGroups(ctx context.Context, outstanding []runstate.Handle) map[int]error {
	pending := map[int]bool{}
	for _, h := range outstanding {
		pending[h.Sink] = true
	}
	handles := inSourceOrder(s.state())

	var mu sync.Mutex
	failed := map[int]error{}
	publishAt := func(ctx context.Context, i int) {
		if s.stopped() {
			return
		}
		defer stall.Wait(ctx, "publish at destination", s.state().Begun.Sinks[i].To)()
		err := s.retryGroup(ctx, i, handles[i][0], func() error { return s.publishGroup(ctx, s.Sinks[i], handles[i]) })

		mu.Lock()
		defer mu.Unlock()
		failed[i] = err
	}

	// Members that consist of files share no constraint, lock or session. All other sinks keep their order.
	var independent []int
	for i, sink := range s.Sinks {
		can := features.Of(sink)
		switch {
		case !pending[i] || can.GroupPublisher == nil:
		case can.FileTable != nil && s.state().Begun.Sinks[i].Stream > 0:
			independent = append(independent, i)
		default:
			publishAt(ctx, i)
		}
	}

	// A commit that waited for a batch would keep its memory while further commits start.
	batch.Each(ctx, len(independent), batch.Width, func(ctx context.Context, i int) {
		publishAt(batch.Alone(ctx), independent[i])
	})
	return failed
}

func (s *Settler) publishGroup(ctx context.Context, sink stage.Sink, handles []runstate.Handle) error {
	if table := features.Of(sink).Retractor; table != nil {
		if err := s.inherit(ctx, table, handles); err != nil {
			return err
		}
	}
	return features.Of(sink).GroupPublisher.PublishAll(ctx, handles)
}

// inSourceOrder returns each sink's handles in source order, except those that an operator resolved.
func inSourceOrder(state *runstate.State) map[int][]runstate.Handle {
	units := slices.Clone(state.Units)
	slices.SortStableFunc(units, func(a, b runstate.UnitState) int {
		return slices.CompareFunc(a.Ranges, b.Ranges, func(a, b runstate.Range) int {
			return cmp.Or(cmp.Compare(a.Split, b.Split), cmp.Compare(a.From, b.From))
		})
	})

	handles := map[int][]runstate.Handle{}
	for _, u := range units {
		for _, h := range u.Handles {
			if _, resolved := state.Resolved[h.ID()]; !u.Dropped && !resolved {
				handles[h.Sink] = append(handles[h.Sink], h)
			}
		}
	}
	return handles
}

// groupProblem explains why a handle is unfinished after its group failed with cause.
func (s *Settler) groupProblem(ctx context.Context, h runstate.Handle, cause error) error {
	fate := Unknown
	if errors.Is(cause, stage.ErrRejected) {
		fate = Conflict
	} else if !errors.Is(cause, stage.ErrRestage) {
		return Problem{h, fate, cause}
	}
	e, err := s.Sinks[h.Sink].Inspect(ctx, h)
	if p := verdict(h, e, err); p != nil {
		return *p
	}
	if e.State == stage.Published {
		return s.publishOne(ctx, h)
	}
	return Problem{h, fate, cause}
}
