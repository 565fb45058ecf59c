package export

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// Standing describes an existing run of the requested export.
type Standing struct {
	Run   runstate.Token `json:"run"`
	Began time.Time      `json:"began"`
	Done  bool           `json:"done"` // nothing is left to do
	Rows  int64          `json:"rows"`

	Edited bool `json:"-"` // the job has changed since, and Rows is unknown
}

// standingOf describes the export of a run. ended means that the run has ended, which completes the
// export unless further checkpoints must follow.
func standingOf(s *runstate.State, ended bool) *Standing {
	id := s.Begun.Export()
	return &Standing{Run: id, Began: id.Began(), Done: ended && s.Final(), Rows: s.Totals().Rows}
}

// LookupError reports that it could not be determined whether an export was committed.
type LookupError struct{ Err error }

func (e *LookupError) Error() string {
	return fmt.Sprintf("cannot determine whether this was already exported: %v", e.Err)
}

func (e *LookupError) Unwrap() error { return e.Err }

// Standing returns the run that Run would resume or find committed, or nil if Run would start a new
// one. It modifies nothing and reports the same conflicts as Run. found is nil if the source is
// missing. An unreachable destination is a *LookupError.
func (exporter *Exporter) Standing(ctx context.Context, p plan.Plan, key string, again int, found *source.Fingerprint) (*Standing, error) {
	ctx, cancel := context.WithTimeout(ctx, sinks.LookupTimeout)
	defer cancel()

	p, err := exporter.followMoves(ctx, p, key, again)
	if outcome.CodeOf(err) == outcome.Unavailable {
		return nil, &LookupError{err}
	}
	if err != nil {
		return nil, err
	}

	req, err := request.Described(exporter.Env, p, key, again, found)
	if err != nil {
		return nil, err
	}

	runs, err := exporter.runsFor(req)
	if err != nil {
		return nil, err
	}
	standing, err := exporter.standing(ctx, req, runs)

	// Run reports these two failures as a committed key, so do the same.
	if r := exporter.presentEverywhere(ctx, req, err); r != nil {
		return &Standing{Run: r.Run, Began: r.Run.Began(), Done: true, Rows: r.Rows}, nil
	}
	if e, ok := errors.AsType[run.EditedError](err); ok {
		return &Standing{Run: e.Run, Began: e.Run.Began(), Done: true, Edited: true}, nil
	}
	if outcome.CodeOf(err) == outcome.Unavailable {
		return nil, &LookupError{err}
	}
	return standing, err
}

// standing does the work of Standing. runs must come from runsFor.
func (exporter *Exporter) standing(ctx context.Context, req *request.Request, runs []runstore.Entry) (*Standing, error) {
	c := exporter.readOnlyCommand(req)
	c.locateOpen(ctx, req, runs)

	for policyOf(req).commitsOnce() {
		own := c.ownRun(runs)
		if own == nil {
			break
		}

		if own.Open() {
			switch action, differences := c.foresee(ctx, own.View.State); {
			case action == Refuse:
				return nil, c.refusal(own.View.State, differences)
			case action == TakeBack: // its commit record would be found next
				return nil, nil
			case len(differences) == 0:
				return standingOf(own.View.State, false), nil
			}
			c.tried[own.Run] = nil
			continue
		}

		// If the ended run no longer counts, confirm returns nil and the next round skips that run.
		r, err := c.confirm(ctx, *own)
		switch {
		case err != nil:
			return nil, err
		case r != nil && r.Err() != nil:
			return nil, r.Err()
		case r != nil:
			return standingOf(own.View.State, true), nil
		}
	}

	if wantsKeyOnce(req) {
		return c.standingOfKey(ctx)
	}
	if req.IsPlain() && req.Found != nil && !req.Plan.ManyTables() { // InspectTables checks many tables
		return c.standingOfPlain(ctx)
	}
	return nil, nil
}

// standingOfPlain makes the checks that a new plain run would, and describes the export that it would repeat.
func (c *command) standingOfPlain(ctx context.Context) (*Standing, error) {
	req := new(*c.req)
	req.Run = plan.NextRun(c.Retry.Now())
	d := c.newDraft(true)
	defer d.index.Close()

	mark, err := policyOf(req).place(ctx, d.newPlacer(req), nil)
	if r := repeatedResult(err); r != nil {
		return standingOf(r.State(), true), r.Err()
	}
	if mark != nil {
		return standingOf(mark.State(), true), nil
	}
	if ctx.Err() != nil { // comparing large files may take longer than a lookup is given
		return nil, outcome.Fail(outcome.Unavailable, nil, ctx.Err()).Because(cause.Records)
	}
	return nil, err
}

// standingOfKey describes the run that the destinations have recorded for the key, if any.
func (c *command) standingOfKey(ctx context.Context) (*Standing, error) {
	ledger, mark, err := c.lookUpKey(ctx, c.req, true)
	defer ledger.Release()
	if err != nil {
		return nil, cmp.Or[error](outcome.KeyFailure(err), outcome.Fail(outcome.Unavailable, nil, err).Because(cause.Records))
	}
	if mark == nil {
		d := c.newDraft(true)
		defer d.index.Close()
		return nil, cmp.Or(d.checkPeriod(c.req), d.checkNewKey(ctx, d.newPlacer(c.req).placement, ledger))
	}

	s := mark.State()
	here := relocate(s.Begun, ledger)
	c.req.Relocated[mark.Run] = here
	if err := c.checkSameExport(ctx, s.Begun); err != nil {
		return nil, err
	}
	if _, err := c.checkKey(ctx, ledger, mark); err != nil {
		return nil, err
	}

	recorded, gone, err := c.Ending(ctx, here)
	if err != nil {
		return nil, outcome.Fail(outcome.Unavailable, nil, err).Because(cause.Records)
	}
	if recorded == runstate.Partial {
		return nil, outcome.Failf(outcome.NeedsIntervention, nil, outcome.PartialElsewhere, mark.Run, outcome.RedoHint(s.Begun)).
			Because(cause.Partial)
	}
	return standingOf(s, recorded == runstate.Done || gone), nil
}
