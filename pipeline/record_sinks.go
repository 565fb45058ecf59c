package pipeline

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/internal/stall"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// spoolDir is the default spool directory, within a local state directory.
const spoolDir = ".spool"

// UseCredentials makes runs use a plan's passwords and connection options for its tables and
// topics, whatever their journals hold.
func (e *Engine) UseCredentials(p plan.Plan) {
	for _, s := range p.Sinks {
		if s.URL != "" {
			e.connections.Store(s.To, s.Place())
		}
	}
}

// localize completes a journaled place with this process's credentials and spool directory.
func (e *Engine) localize(at stage.Place) stage.Place {
	if given, ok := e.connections.Load(at.To); ok {
		at.URL, at.Reach = given.(stage.Place).URL, given.(stage.Place).Reach
	} else if at.URL == "" && at.URLEnv != "" && e.Getenv != nil {
		at.URL = e.Getenv(at.URLEnv)
	}
	at.Spool = cmp.Or(at.Spool, e.Spool, path.Join(e.State, spoolDir))
	if backend, err := e.Catalog.Backend(at.Spool); err == nil && backend.Scheme != "" {
		at.SpoolBackend = &backend
	}
	return at
}

// tableColumns returns the columns in which to parse a text source for the plan's first existing
// table, or nil if there is none.
func (e *Engine) tableColumns(ctx context.Context, p plan.Plan, inferred []columnar.Column) ([]runstate.Column, error) {
	k, err := e.evolution(p)
	if err != nil || !k.text || p.Select != "" {
		return nil, err
	}
	for _, s := range p.Sinks {
		backend, err := e.Catalog.Backend(s.To)
		if err != nil || backend.Columns == nil {
			continue // opening the sink reports the error
		}
		written, rowKind := slices.Clone(inferred), slices.IndexFunc(inferred, isRowKind)
		if s.Upserts() {
			written = slices.DeleteFunc(written, isRowKind)
		}
		done := stall.Wait(ctx, "read the columns of destination", s.To)
		columns, err := backend.Columns(ctx, e.localize(s.Place()), written)
		done()
		if err != nil {
			return nil, destinationFailure(s.To, err)
		}
		// A table that is the only sink parses the text itself, so it accepts all that its server does.
		if len(p.Sinks) == 1 && p.Where == "" && p.Source.EffectiveOptions()["decimal"] != "," && !backend.TypedColumns {
			for i := range columns {
				columns[i].Type = columnar.Type{Kind: columnar.JSON}
				if k.untyped {
					columns[i].Type.Kind = columnar.String
				}
			}
		}
		if columns != nil && len(written) < len(inferred) {
			columns = slices.Insert(columns, rowKind, inferred[rowKind])
		}
		if columns != nil {
			return evolution{}.fresh(columns), nil
		}
	}
	if p.OnlyUpserts() { // the columns of a changelog vary from run to run: deletes have only keys
		return k.fresh(inferred), nil
	}
	return nil, nil
}

// checkSchemas lets tables and topics validate the columns.
func (n *newRun) checkSchemas(ctx context.Context) error {
	p := n.request.plan
	schema, err := p.Schema()
	if err != nil || p.Infer && len(p.Columns) == 0 {
		return err
	}
	for i, sink := range n.sinks {
		if checker := sink.SchemaChecker; checker != nil {
			if err := checker.CheckSchema(ctx, schema); err != nil {
				return destinationFailure(p.Sinks[i].To, err)
			}
		}
	}
	return nil
}

// register announces the current attempt at the sinks that hold locks.
func (ar *activeRun) register(ctx context.Context) error {
	s := ar.state()
	for i, sink := range ar.sinks {
		reconciler := sink.Reconciler
		if reconciler == nil {
			continue
		}
		live := slices.DeleteFunc(slices.Collect(s.Kept()), func(h runstate.Handle) bool { return h.Sink != i })
		owner, err := publish.Owner(s.Begun)
		if err == nil {
			err = reconciler.Register(ctx, ar.run(), len(s.Attempts), owner, live)
		}
		if err != nil {
			return fmt.Errorf("destination %s: %w", s.Begun.Sinks[i].To, err)
		}
	}
	if ar.fresh {
		return nil
	}
	_, err := ar.engine.reconcile(ctx, s.Begun, ar.sinks)
	return err
}

// reconcile commits or rolls back the prepared transactions that dead runs left at the sinks of b.
// The heartbeat only selects them; the run's slot decides. It returns the runs that it finished.
func (e *Engine) reconcile(ctx context.Context, b *runstate.Begun, sinks []*features.Sink) (finished []Result, err error) {
	for i, sink := range sinks {
		_, adopted, err := e.clearClaim(ctx, b, sinks, i)
		if finished = append(finished, adopted...); err != nil {
			return finished, err
		}
		reconciler := sink.Reconciler
		if reconciler == nil {
			continue
		}
		transactions, err := reconciler.Transactions(ctx, true)
		for _, tx := range transactions {
			if err != nil || !tx.Dead || tx.Run == "" || tx.Run == b.Run {
				continue
			}
			var r *Result
			switch r, err = e.settleOwner(ctx, tx, sinks, func(theirs *runstate.Begun) bool { return withinSinks(theirs, b) }); {
			case errors.Is(err, publish.ErrSlotElsewhere):
				err = nil
				e.Log.Warn("an interrupted run with other destinations holds a prepared transaction; rerun its job to finish it", "run", tx.Run, "transaction", tx.ID)
				continue
			case err != nil:
				continue
			case r == nil:
				e.Log.Warn("rolling back the prepared transaction of a run that died before its commit", "run", tx.Run, "transaction", tx.ID)
			case r.Outcome == "":
				return finished, r.err
			case !r.Already:
				finished = append(finished, *r)
			}
			err = reconciler.Sweep(ctx, tx.Run, nil)
		}
		if err != nil {
			return finished, fmt.Errorf("reconcile the prepared transactions in %s: %w", b.Sinks[i].To, err)
		}
	}
	return finished, nil
}

// settleOwner decides the dead run that holds a transaction or claim. It fences the run and returns
// nil, or finishes the run if it has committed. It returns publish.ErrSlotElsewhere if that needs a
// destination that is not reachable through ours.
func (e *Engine) settleOwner(ctx context.Context, tx stage.Transaction, ours []*features.Sink, reachable func(*runstate.Begun) bool) (*Result, error) {
	mark, err := publish.FenceOwner(ctx, tx, features.Sinks(ours))
	if err != nil || mark == nil {
		return nil, err
	}
	if !reachable(mark.State().Begun) {
		return nil, publish.ErrSlotElsewhere
	}
	return new(e.settle(ctx, mark)), nil
}

// withinSinks reports whether ours has every row sink of theirs, so that finishing their run opens
// no unexpected address.
func withinSinks(theirs, ours *runstate.Begun) bool {
	return !slices.ContainsFunc(theirs.Sinks, func(id runstate.SinkID) bool {
		return !id.Rejects && !slices.ContainsFunc(ours.Sinks, func(o runstate.SinkID) bool { return o.To == id.To })
	})
}

// Transactions lists the prepared transactions at a destination. It modifies nothing.
func (e *Engine) Transactions(ctx context.Context, at stage.Place) ([]stage.Transaction, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	sink, err := e.openPlace(ctx, at, false)
	if err != nil {
		return nil, err
	}
	defer sink.Close()
	if reconciler := sink.Reconciler; reconciler != nil {
		return reconciler.Transactions(ctx, false)
	}
	return nil, nil
}
