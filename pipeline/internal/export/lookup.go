package export

import (
	"context"
	"fmt"
	"time"

	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/runstore"
	"github.com/clinkctl/clinkctl/pipeline/internal/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// Standing describes an existing run of the requested export.
type Standing struct {
	Run   runstate.Token `json:"run"`
	Began time.Time      `json:"began"`
	Done  bool           `json:"done"` // nothing is left to do
	Rows  int64          `json:"rows"`
}

// Standing returns the run that Run would resume or find committed, or nil if Run would start a new
// one. It modifies nothing and reports the same conflicts as Run. found is nil if the source is
// missing. An unreachable destination is a *LookupError.
func (exporter *Exporter) Standing(ctx context.Context, p plan.Plan, key string, again int, found *source.Fingerprint) (*Standing, error) {
	req, err := exporter.describedRequest(p, key, again, found)
	if exporter.Sinks.UseCredentials(p); err != nil || !req.sequence().once {
		return nil, err
	}
	runs, err := exporter.runsFor(req)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, sinks.LookupTimeout)
	defer cancel()
	for tried := map[runstate.Token]error{}; ; {
		own, err := exporter.ownRun(runs, req, tried)
		if own == nil && err == nil && req.sequence().recorded {
			return exporter.standingFromMark(ctx, req)
		}
		if own == nil {
			return nil, err
		}
		if s, err := exporter.standingInState(ctx, *own, req); s != nil || err != nil {
			return s, err
		}
		tried[own.Run] = nil
	}
}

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

// standingInState describes a run in the state directory, or returns nil if it no longer counts.
func (exporter *Exporter) standingInState(ctx context.Context, own runstore.Entry, req Request) (*Standing, error) {
	s := own.View.State
	if own.Open() {
		if _, err := req.policy.takeOver(req, s); err != nil {
			return nil, err
		}
		return standingOf(s, false), nil
	}
	switch r, err := exporter.alreadyEnded(ctx, own, req, true); {
	case outcome.CodeOf(err) == outcome.Unavailable:
		return nil, &LookupError{err}
	case r == nil:
		return nil, err
	case r.Err() != nil:
		return nil, r.Err()
	}
	return standingOf(s, true), nil
}

// standingFromMark describes the run that committed the key, if any.
func (exporter *Exporter) standingFromMark(ctx context.Context, req Request) (*Standing, error) {
	at, err := exporter.openExisting(ctx, req.Plan.RowSinks())
	defer at.close()
	var mark *publish.Mark
	if err == nil {
		mark, err = at.lookup(ctx, req)
	}
	if err := outcome.KeyFailure(err); err != nil {
		return nil, err
	}
	if err != nil {
		return nil, &LookupError{err}
	}
	if mark == nil {
		return nil, nil
	}
	s := mark.State()
	req.found.located[mark.Run] = relocate(s.Begun, at.plans, at.open)
	if err := exporter.checkSameExport(ctx, req, mark); err != nil {
		return nil, err
	}
	recorded, gone, err := exporter.Sinks.OutputOf(ctx, req.located(s.Begun))
	if err != nil {
		return nil, &LookupError{err}
	}
	if recorded == runstate.Partial {
		return nil, outcome.Failf(outcome.NeedsIntervention, "", outcome.PartialElsewhere, mark.Run, outcome.RedoHint(s.Begun))
	}
	return standingOf(s, recorded == runstate.Done || gone), nil
}

// findMark returns the requested key's mark, or nil. It creates nothing.
func (exporter *Exporter) findMark(ctx context.Context, req Request) (*publish.Mark, error) {
	at, err := exporter.openExisting(ctx, req.Plan.RowSinks())
	defer at.close()
	if err != nil {
		return nil, err
	}
	return at.lookup(ctx, req)
}

// committedMark returns the mark that satisfies the request, or nil if there is none or it cannot be read.
func (exporter *Exporter) committedMark(ctx context.Context, req Request) *publish.Mark {
	if s := req.sequence(); s.recorded && s.once {
		if mark, err := exporter.findMark(ctx, req); err == nil {
			return mark
		}
	}
	return nil
}
