package pipeline

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/internal/features"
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

// lookupTimeout bounds read-only, informational requests to a destination.
const lookupTimeout = 10 * time.Second

// Standing returns the run that Run would resume or find committed, or nil if Run would start a new
// one. It modifies nothing and reports the same conflicts as Run. found is nil if the source is
// missing. An unreachable destination is a *LookupError.
func (e *Engine) Standing(ctx context.Context, p plan.Plan, key string, again int, found *source.Fingerprint) (*Standing, error) {
	digest, err := p.Digest()
	if err != nil {
		return nil, err
	}
	req := e.withFingerprint(request{plan: p, digest: digest, key: key, again: again}, found)
	e.UseCredentials(p)
	if req.sequel() {
		return nil, nil
	}
	runs, err := e.runsFor(req)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	for _, r := range slices.Backward(runs) {
		if r.Err != nil {
			if err := e.mayBeOwn(r, req); err != nil {
				return nil, err
			}
		} else if req.wants(r.View.State) {
			if s, err := e.standingInState(ctx, r.View.State, req); s != nil || err != nil {
				return s, err
			}
		}
	}
	if key == "" {
		return nil, nil
	}
	return e.standingFromMark(ctx, req)
}

// LookupError reports that it could not be determined whether an export was committed.
type LookupError struct{ Err error }

func (e *LookupError) Error() string {
	return fmt.Sprintf("cannot determine whether this was already exported: %v", e.Err)
}

func (e *LookupError) Unwrap() error { return e.Err }

// standingInState describes a run in the state directory, or returns nil if it no longer counts.
func (e *Engine) standingInState(ctx context.Context, s *runstate.State, req request) (*Standing, error) {
	b := s.Begun
	if !req.samePlan(b) {
		if s.Ended != nil {
			return nil, planMismatch(req.plan, b, committedKey, exportedWays)
		}
		return nil, planMismatch(req.plan, b, openKey, openWays)
	}
	if s.Ended != nil && req.key == "" {
		published, _, err := e.stillPublished(ctx, b, false)
		if err != nil {
			return nil, &LookupError{err}
		}
		if !published {
			return nil, nil
		}
	}
	if s.Ended != nil && s.Ended.Outcome == runstate.Partial {
		return nil, partial(s)
	}
	return &Standing{Run: b.Export(), Began: b.Export().Began(), Done: s.Ended != nil && s.Final(), Rows: s.Totals().Rows}, nil
}

// standingFromMark describes the run that committed the key, if any.
func (e *Engine) standingFromMark(ctx context.Context, req request) (*Standing, error) {
	mark, err := e.findMark(ctx, req)
	if err := keyFailure(err); err != nil {
		return nil, err
	}
	if err != nil {
		return nil, &LookupError{err}
	}
	if mark == nil {
		return nil, nil
	}
	s := mark.State()
	if !req.samePlan(s.Begun) {
		return nil, e.markMismatch(ctx, mark, req.plan)
	}
	outcome, err := e.manifestOutcome(ctx, s.Begun)
	gone := false
	if err == nil && outcome == "" {
		gone, err = e.forgotten(ctx, s.Begun)
	}
	if err != nil {
		return nil, &LookupError{err}
	}
	if outcome == runstate.Partial {
		return nil, failf(NeedsIntervention, "", partialElsewhere, mark.Run, redoHint(s.Begun))
	}
	return &Standing{Run: s.Begun.Export(), Began: s.Begun.Export().Began(), Done: (outcome == runstate.Done || gone) && s.Final(), Rows: s.Totals().Rows}, nil
}

// findMark returns the requested key's mark, or nil. It creates nothing.
func (e *Engine) findMark(ctx context.Context, req request) (*publish.Mark, error) {
	var sinks []*features.Sink
	absent := false
	defer func() {
		for _, s := range sinks {
			_ = s.Close() // read-only
		}
	}()
	for _, s := range req.plan.Sinks {
		if s.Rejects {
			continue
		}
		sink, err := e.openPlace(ctx, s.Place(), false)
		if errors.Is(err, fs.ErrNotExist) {
			absent = true
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("destination %s: %w", s.To, err)
		}
		sinks = append(sinks, sink)
	}
	if len(sinks) == 0 {
		return nil, nil
	}
	mark, err := publish.Key{Name: req.key, Again: req.again, Sinks: features.Sinks(sinks)}.Lookup(ctx)
	if mark != nil && absent { // it was committed without the absent sinks
		return nil, &publish.KeyTakenError{Key: req.key, Again: req.again, Run: mark.Run}
	}
	return mark, err
}
