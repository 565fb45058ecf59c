package publish

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// jointGroup is tables that one transaction loads.
type jointGroup struct {
	root   int
	loader interface {
		LoadAll(ctx context.Context, loads []features.TableLoad) error
		CommitAll(ctx context.Context, loads []features.TableLoad) error
	}
	loads []features.TableLoad // with their unresolved handles
	sinks []int
}

// jointGroups returns, for each database, its mirrors and then all members under its root.
func (s *Settler) jointGroups() (groups []jointGroup) {
	b := s.state().Begun
	handles := map[int][]runstate.Handle{}
	for h := range s.state().Kept() {
		if _, resolved := s.state().Resolved[h.ID()]; !resolved {
			handles[h.Sink] = append(handles[h.Sink], h)
		}
	}
	for root := range b.OwnSinks() {
		mirrors, members := jointGroup{root: root}, jointGroup{root: root}
		for i := range b.Sinks {
			if b.RootOf(i) != root {
				continue
			}
			table := features.Of(s.Sinks[i])
			load := features.TableLoad{Table: table.Sink, Handles: handles[i]}
			if table.JointMirror != nil {
				load.Confirm = s.confirmLatest
				mirrors.loads, mirrors.sinks = append(mirrors.loads, load), append(mirrors.sinks, i)
				if mirrors.loader == nil {
					mirrors.loader = table.JointMirror
				}
			}
			if i != root {
				members.loads, members.sinks = append(members.loads, load), append(members.sinks, i)
			} else if table.JointLoader != nil {
				members.loader = table.JointLoader
			}
		}
		groups = append(groups, mirrors, members)
	}
	return slices.DeleteFunc(groups, func(g jointGroup) bool { return g.loader == nil })
}

// loadJoint loads each database's tables before the decision, so that its constraints can abort the run.
func (s *Settler) loadJoint(ctx context.Context) error {
	for _, g := range s.jointGroups() {
		to := s.state().Begun.Sinks[g.root].To
		done := stall.Wait(ctx, "load the tables at destination", to)
		err := g.loader.LoadAll(ctx, g.loads)
		done()
		if errors.Is(err, stage.ErrRefused) {
			err = cause.Tag(err, stage.ErrUnpublishable)
		}
		if err != nil {
			return fmt.Errorf("destination %s: %w", to, err)
		}
	}
	return nil
}

// commitJoint commits those transactions. If one fails, it adds its error to failed for each of its tables.
func (s *Settler) commitJoint(ctx context.Context, outstanding []runstate.Handle, failed map[int]error) {
	b := s.state().Begun
	for _, g := range s.jointGroups() {
		first := slices.IndexFunc(outstanding, func(h runstate.Handle) bool { return b.RootOf(h.Sink) == g.root })
		if first < 0 || s.stopped() {
			continue
		}
		done := stall.Wait(ctx, "publish at destination", b.Sinks[g.root].To)
		err := s.retryGroup(ctx, g.root, outstanding[first], func() error { return g.loader.CommitAll(ctx, g.loads) })
		done()
		for _, i := range g.sinks {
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
	for err != nil && !errors.Is(err, stage.ErrRestage) && !errors.Is(err, stage.ErrRejected) && !errors.Is(err, errOutdated) &&
		!s.stopped() && c.shouldRetry(ctx, &Problem{example, Unknown, err}, nil, start, backoff) {
		err = publish()
	}
	return err
}
