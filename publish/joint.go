package publish

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/internal/stall"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// jointLoads returns the members under a root with their unresolved handles, and their indexes.
func (s *Settler) jointLoads(root int) (loads []features.TableLoad, sinks []int) {
	b := s.state().Begun
	handles := map[int][]runstate.Handle{}
	for h := range s.state().Kept() {
		if _, resolved := s.state().Resolved[h.ID()]; !resolved {
			handles[h.Sink] = append(handles[h.Sink], h)
		}
	}
	for i := len(b.OwnSinks()); i < len(b.Sinks); i++ {
		if b.RootOf(i) == root {
			loads, sinks = append(loads, features.TableLoad{Table: features.Of(s.Sinks[i]).Sink, Handles: handles[i]}), append(sinks, i)
		}
	}
	return loads, sinks
}

// loadJoint loads each database's tables before the decision, so that its constraints can abort the run.
func (s *Settler) loadJoint(ctx context.Context) error {
	for root, id := range s.state().Begun.OwnSinks() {
		loader := features.Of(s.Sinks[root]).JointLoader
		if loader == nil {
			continue
		}
		loads, _ := s.jointLoads(root)
		done := stall.Wait(ctx, "load the tables at destination", id.To)
		err := loader.LoadAll(ctx, loads)
		if done(); errors.Is(err, stage.ErrRefused) {
			err = fmt.Errorf("%w%.0w", err, stage.ErrUnpublishable)
		}
		if err != nil {
			return fmt.Errorf("destination %s: %w", id.To, err)
		}
	}
	return nil
}

// commitJoint commits those transactions. If one fails, it adds its error to failed for each of its tables.
func (s *Settler) commitJoint(ctx context.Context, outstanding []runstate.Handle, failed map[int]error) {
	b := s.state().Begun
	for root, id := range b.OwnSinks() {
		loader := features.Of(s.Sinks[root]).JointLoader
		first := slices.IndexFunc(outstanding, func(h runstate.Handle) bool { return b.RootOf(h.Sink) == root })
		if loader == nil || first < 0 || s.stopped() {
			continue
		}
		loads, sinks := s.jointLoads(root)
		done := stall.Wait(ctx, "publish at destination", id.To)
		err := s.retryGroup(ctx, root, outstanding[first], func() error { return loader.CommitAll(ctx, loads) })
		done()
		for _, i := range sinks {
			if err != nil && features.Of(s.Sinks[i]).GroupPublisher == nil {
				failed[i] = err
			}
		}
	}
}

// retryGroup calls publish until it succeeds, cannot succeed, or has used up the sink's retry budget.
// Publishing can take long, so the budget starts at the first failure.
func (s *Settler) retryGroup(ctx context.Context, sink int, example runstate.Handle, publish func() error) error {
	err, c := publish(), s.at(sink)
	start, backoff := c.policy.Now(), c.policy.start()
	for err != nil && !errors.Is(err, stage.ErrRestage) && !errors.Is(err, stage.ErrRejected) &&
		!s.stopped() && c.shouldRetry(ctx, &Problem{example, Unknown, err}, start, backoff) {
		err = publish()
	}
	return err
}
