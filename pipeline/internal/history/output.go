package history

import (
	"context"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Output is what a job's row sinks show of a committed run.
type Output struct {
	Loss Loss
	Sink int // where the loss is
	// Interrupted means that a sink has the commit, but shows no end of the run.
	Interrupted bool
	traces      []publish.Trace
}

// Builds reports whether a run adds to the output of the one that it follows, so that a sink must
// not receive it without that one.
func Builds(b *runstate.Begun) bool {
	if h := plan.HistoryOf(b); h == nil || h.Moved || b.Follows == "" {
		return false
	}
	return b.Position != nil || b.Continues()
}

// Wrote reports whether a sink is one of a run's.
func Wrote(b *runstate.Begun, sink stage.Sink) bool {
	return slices.ContainsFunc(b.Sinks, func(id runstate.SinkID) bool { return id.Identity == sink.Identity() })
}

// LastRows returns the latest run with rows that a commit's output or position relies on, or "".
func LastRows(s *runstate.State) runstate.Token {
	switch h := plan.HistoryOf(s.Begun); {
	case s.Rows() > 0:
		return s.Begun.Run
	case s.Totals().Rows > 0 || h == nil:
		return s.Begun.Follows
	default:
		return h.LastRows
	}
}

// OutputOf looks for a committed run at open sinks, ignoring those that it did not write to. ended
// says that a journal records its end. Without evidence, the output counts as present.
func OutputOf(ctx context.Context, sinks []*features.Sink, s *runstate.State, ended bool) (Output, error) {
	b := s.Begun
	o := Output{traces: make([]publish.Trace, len(sinks))}
	for i, sink := range sinks {
		if !Wrote(b, sink) {
			continue
		}
		trace, err := publish.TraceAt(ctx, sink, b)
		if err != nil {
			return o, err
		}
		o.traces[i], ended = trace, ended || trace > publish.Committed
	}
	for i, sink := range sinks {
		if !Wrote(b, sink) {
			continue
		}
		var err error
		if ended && o.traces[i] == publish.NoTrace { // a live run may have come that far only since
			if o.traces[i], err = publish.TraceAt(ctx, sink, b); err != nil {
				return o, err
			}
		}
		loss, err := o.lossAt(ctx, sink, o.traces[i], s, ended)
		if err != nil {
			return o, err
		}
		if loss != "" && o.Loss == "" {
			o.Loss, o.Sink = loss, i
		}
	}
	return o, nil
}

func (o *Output) lossAt(ctx context.Context, sink *features.Sink, trace publish.Trace, s *runstate.State, ended bool) (Loss, error) {
	// Older releases left only the manifest, which a consumer may take from a directory.
	traced := plan.HistoryOf(s.Begun) != nil || sink.Stager != nil
	switch {
	case trace == publish.Deleted:
		return "", nil
	case trace == publish.NoTrace && ended && traced:
		return Restored, nil
	case trace == publish.NoTrace && Builds(s.Begun):
		if before, err := publish.EndAt(ctx, sink, s.Begun.Follows); before == publish.NoTrace || err != nil {
			return Restored, err
		}
	}
	o.Interrupted = o.Interrupted || trace <= publish.Committed && traced
	if trace <= publish.Committed {
		if loss, err := PredecessorLoss(ctx, sink, s.Begun); loss != "" || err != nil {
			return loss, err
		}
	}
	if run := LastRows(s); run != "" {
		return LossAt(ctx, sink, run)
	}
	return "", nil
}

// Finished reports whether a sink shows the run's end, which follows its publication at every sink.
func (o Output) Finished() bool {
	return !o.Interrupted && slices.ContainsFunc(o.traces, func(t publish.Trace) bool { return t > publish.Committed })
}

// Has reports whether a sink still has the rows of a run.
func Has(ctx context.Context, sink *features.Sink, run runstate.Token) (bool, error) {
	if deleted, err := hasNote(ctx, sink, stage.ForgottenNote(run)); deleted || err != nil {
		return false, err
	}
	trace, err := publish.EndAt(ctx, sink, run)
	if err == nil && trace == publish.NoTrace && sink.Stager != nil && sink.Lister != nil {
		var receipts []string
		if receipts, err = sink.Lister.Visible(ctx, run, stage.AllFolders); len(receipts) > 0 {
			trace = publish.Committed
		}
	}
	if err != nil || trace == publish.NoTrace {
		return false, err
	}
	loss, err := LossAt(ctx, sink, run)
	return loss == "", err
}

// Seal adds the done notes that a finished run lacks, as those of older releases do.
func (o Output) Seal(ctx context.Context, sinks []*features.Sink, s *runstate.State, outcome runstate.Outcome) error {
	for i, sink := range sinks {
		if o.traces[i] < publish.Finished && Wrote(s.Begun, sink) {
			if err := publish.PutDone(ctx, sink, s.Begun.Run, outcome); err != nil {
				return err
			}
		}
	}
	return nil
}

// HomeRestored reports whether the sink that stores a key's marks has lost some: another of the open
// sinks has seen a commit after last, the latest mark, which may be nil.
func HomeRestored(ctx context.Context, key publish.Key, open []*features.Sink, last *publish.Mark) (bool, error) {
	var run runstate.Token
	if last != nil {
		run = last.Run
	}
	for _, sink := range open {
		if sink.Identity() == key.Home().Identity() {
			continue
		}
		later, err := key.After(ctx, sink, run)
		if err != nil {
			return false, err
		}
		if len(later) == 0 {
			continue
		}
		tail, err := key.Tail(ctx) // a live run may have committed since last was read
		if err != nil || tail.Mark != nil && tail.Mark.Run != run {
			return false, err
		}
		if _, _, err = key.Holder(ctx, tail, features.Sinks(open)); errors.Is(err, publish.ErrMoved) {
			return false, nil
		}
		return err == nil, err
	}
	return false, nil
}
