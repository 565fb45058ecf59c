package export

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/clinkctl/clinkctl/internal/features"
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
	mark, err := exporter.findMark(ctx, req)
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
	if !req.samePlan(s.Begun) {
		return nil, exporter.Runner.MarkMismatch(ctx, mark, req.Plan)
	}
	recorded, gone, err := exporter.Sinks.OutputOf(ctx, s.Begun)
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
	var sinks []*features.Sink
	absent := false
	defer func() {
		for _, s := range sinks {
			_ = s.Close() // read-only
		}
	}()
	for _, s := range req.Plan.Sinks {
		if s.Rejects {
			continue
		}
		sink, err := exporter.Sinks.Open(ctx, s.Place(), false)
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
	mark, err := publish.Key{Name: req.Key, Again: req.Again, Sinks: features.Sinks(sinks)}.Lookup(ctx)
	if mark != nil && absent { // it was committed without the absent sinks
		return nil, &publish.KeyTakenError{Key: req.Key, Again: req.Again, Run: mark.Run}
	}
	return mark, err
}

// committedMark returns the mark of the request's key, or nil if there is none or it cannot be read.
func (n *newRun) committedMark(ctx context.Context) *publish.Mark {
	if mark, err := n.exporter.findMark(ctx, n.request); err == nil {
		return mark
	}
	return nil
}
