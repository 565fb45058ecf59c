package publish

import (
	"context"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// The upserted tables under a root take the steps of features.Stepper together. Rows are applied parents
// first and missing keys are deleted children first, so that foreign keys hold throughout. The first
// error stops all of them.

// ErrHeldBack is the stage.ErrRejected of a table that is incomplete because another rejected the run.
var ErrHeldBack = cause.Tag(errors.New("the table waits for another one, which has rejected the run"), stage.ErrRejected)

// errAwaitsLost is the stage.ErrRestage of such a table. Its own spool may be lost too.
var errAwaitsLost = cause.Tag(errors.New("the table waits for another one, whose spool is lost"), stage.ErrRestage)

// memberTable is an upserted table of a run with many.
type memberTable struct {
	Table
	steps features.Stepper
}

// publishMembers is publishTables for a run with many tables. outstanding has only upserted ones.
func (s *Settler) publishMembers(ctx context.Context, outstanding []runstate.Handle) (held []runstate.Handle, failed map[int]error) {
	pending := map[int]bool{}
	for _, h := range outstanding {
		pending[h.Sink] = true
	}
	complete := func(t Table) bool {
		standing, err := t.Standing(ctx, s.state().Begun.Run)
		return err == nil && standing.Complete
	}
	tables := slices.DeleteFunc(s.Tables(), func(t Table) bool {
		return !pending[t.Sink] || features.Of(s.Sinks[t.Sink]).IsDropped() && complete(t)
	})
	failed = map[int]error{}
	for root := range s.state().Begun.OwnSinks() {
		sink, err := s.publishUnder(ctx, root, tables)
		if err == nil {
			continue
		}
		var waiting error // so that a verdict on the whole run covers the other tables
		if errors.Is(err, stage.ErrRejected) {
			waiting = ErrHeldBack
		} else if errors.Is(err, stage.ErrRestage) {
			waiting = errAwaitsLost
		}
		if waiting != nil {
			incomplete := slices.DeleteFunc(tables, complete)
			for _, t := range incomplete {
				failed[t.Sink] = waiting
			}
			if failed[sink] == nil && len(incomplete) > 0 { // the order was refused
				sink = incomplete[0].Sink
			}
		}
		failed[sink] = err
		break
	}
	return slices.DeleteFunc(outstanding, func(h runstate.Handle) bool { return failed[h.Sink] == nil }), failed
}

// publishUnder applies those of the tables that are under a root. With an error, it returns the sink
// at which it stopped.
func (s *Settler) publishUnder(ctx context.Context, root int, tables []Table) (sink int, err error) {
	b, own := s.state().Begun, map[int]Table{}
	for _, t := range tables {
		if b.RootOf(t.Sink) == root {
			own[t.Sink], sink = t, t.Sink
		}
	}
	if len(own) == 0 {
		return 0, nil
	}
	groups := s.jointGroups()
	group := groups[slices.IndexFunc(groups, func(g jointGroup) bool { return g.root == root })] // a run with upserts has no mirrors
	members, sinks := group.loads, group.sinks
	for i, at := range slices.Backward(sinks) {
		if _, needed := own[at]; !needed && features.Of(s.Sinks[at]).IsDropped() { // it must not hold up the others
			members, sinks = slices.Delete(members, i, i+1), slices.Delete(sinks, i, i+1)
		}
	}
	order, err := s.order(ctx, root, members, own[sink].Handles[0])
	if err != nil {
		return sink, err
	}
	var parentsFirst []memberTable
	for _, i := range order {
		if t, ok := own[sinks[i]]; ok {
			parentsFirst = append(parentsFirst, memberTable{t, features.Of(s.Sinks[t.Sink]).Retractor})
		}
	}
	childrenFirst := slices.Clone(parentsFirst)
	slices.Reverse(childrenFirst)
	for _, step := range []struct {
		tables []memberTable
		take   func(memberTable) error
	}{
		{parentsFirst, func(t memberTable) error { return s.inherit(ctx, t.Retractor, t.Handles) }},
		{childrenFirst, func(t memberTable) error { return t.steps.DeleteUnreferenced(ctx, t.Handles) }},
		{parentsFirst, func(t memberTable) error { return t.steps.ApplyRows(ctx, t.Handles) }},
		{childrenFirst, func(t memberTable) error { return t.steps.DeleteRest(ctx, t.Handles, members) }},
	} {
		for _, t := range step.tables {
			if s.stopped() {
				return t.Sink, ErrStopped
			}
			done := stall.Wait(ctx, "publish at destination", b.Sinks[t.Sink].To)
			err := s.retryGroup(ctx, t.Sink, t.Handles[0], func() error { return step.take(t) })
			done()
			if err != nil {
				return t.Sink, err
			}
		}
	}
	return 0, nil
}

// order asks a root for the order of its members. A refusal now means that the tables have changed.
func (s *Settler) order(ctx context.Context, root int, members []features.TableLoad, example runstate.Handle) (order []int, _ error) {
	sinks := make([]stage.Sink, len(members))
	for i, m := range members {
		sinks[i] = m.Table
	}
	err := s.retryGroup(ctx, root, example, func() (err error) {
		if order, err = features.Of(s.Sinks[root]).JointLoader.Order(ctx, sinks); errors.Is(err, stage.ErrRefused) {
			err = advice.Errorf("%w: %v", stage.ErrRejected, err)
		}
		return err
	})
	return order, err
}
