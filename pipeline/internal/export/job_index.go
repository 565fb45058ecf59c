package export

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"slices"

	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/pipeline/internal/history"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

const (
	// maxIndexed limits the unfinished runs and the positions that an index note carries over.
	maxIndexed = 8
	// indexedFor is how long a run that has not committed stays in the index.
	indexedFor = plan.DefaultMaxRun + plan.DefaultMaxDowntime + sinks.Recovery
)

// jobIndex is a new run's view of its job's history.Index.
type jobIndex struct {
	root    *features.Sink // nil if it does not exist or cannot be read
	last    history.IndexNote
	read    bool
	current bool // an incremental run need not add a note
}

func (n *newRun) indexOf(job string) history.Index {
	return history.Index{Root: n.index.root, Job: job}
}

// indexRoot returns where the job's index is: at its first sink, unless that holds a single export.
func (n *newRun) indexRoot() (stage.Place, bool) {
	at := n.request.Plan.Sinks[0].Root()
	at.Passive = n.readOnly
	return at, !at.Set
}

// readIndex reads the last note. The index only saves a scan, so a run goes on without it.
func (n *newRun) readIndex(ctx context.Context) {
	at, ok := n.indexRoot()
	if n.index.read || !ok {
		return
	}
	n.index.read = true
	root, err := n.exporter.Sinks.Open(ctx, at, false)
	if err != nil {
		return // it is new, or adding a note reports the error
	}
	n.index.root = root
	hint := 0
	if runs, _ := n.exporter.Store.WorkingSet(n.request.Plan.Name); len(runs) > 0 && runs[len(runs)-1].Begun() != nil {
		hint = cmp.Or(plan.HistoryOf(runs[len(runs)-1].Begun()), &plan.History{}).Index
	}
	if n.index.last, err = n.indexOf(n.request.Plan.Name).Last(ctx, hint); err != nil {
		n.exporter.Log.Debug("continuing without the job's index", "error", err)
	}
}

// addToIndex announces the run, so that the job's next run finds it whatever its state.
func (n *newRun) addToIndex(ctx context.Context) {
	n.readIndex(ctx)
	at, ok := n.indexRoot()
	if n.history.Index = n.index.last.Number; !ok || n.index.current && !n.history.Moved {
		return
	}
	var err error
	if n.index.root == nil {
		n.index.root, err = n.exporter.Sinks.Open(ctx, at, true)
	}
	for index := n.indexOf(n.request.Plan.Name); err == nil; {
		if err = index.Add(ctx, n.indexNote()); !errors.Is(err, fs.ErrExist) || n.begun.Position != nil {
			break // an incremental run has not accounted for the note that won
		}
		n.index.last, err = index.Last(ctx, n.index.last.Number+1)
	}
	if n.history.Index = n.index.last.Number + 1; err != nil && !errors.Is(err, fs.ErrExist) {
		n.exporter.Log.Warn("cannot write the job's index, so a run with another state may overlook this one; allow writing to "+stage.Hidden+" there", "directory", at.To, "error", err)
	}
}

func (n *newRun) indexNote() history.IndexNote {
	note, req := n.index.last, n.request
	note.Run, note.Sequence = "", ""
	if n.begun.Position != nil {
		note.Run, note.Sequence = req.Run, n.begun.Sequence
		note.Positions = append(slices.DeleteFunc(slices.Clone(note.Positions), func(name string) bool { return name == note.Sequence }), note.Sequence)
	} else {
		note.Runs = append(slices.Clip(note.Runs), history.IndexedRun{Run: req.Run, Key: req.Key, Again: req.Again, Slot: n.begun.Slot})
	}
	note.Runs, note.Positions = note.Runs[max(len(note.Runs)-maxIndexed, 0):], note.Positions[max(len(note.Positions)-maxIndexed, 0):]
	return note
}

// reviewIndex finishes the job's other keys that were interrupted while publishing. It keeps in the
// index those that are still unfinished, and the latest that has rows, which becomes n.previous.
func (n *newRun) reviewIndex(ctx context.Context) {
	n.readIndex(ctx)
	var kept []history.IndexedRun
	latest := false
	for _, r := range slices.Backward(n.index.last.Runs) {
		finished, pending := n.reviewIndexed(ctx, r)
		if finished != nil && finished.Totals().Rows > 0 && !latest {
			if latest, pending = true, true; n.previous == nil || n.previous.Begun.Run < finished.Begun.Run {
				n.previous = finished
			}
		}
		if pending {
			kept = slices.Insert(kept, 0, r)
		}
	}
	n.index.last.Runs = kept
}

// reviewIndexed returns the state of an indexed run that has finished, or whether it still may.
func (n *newRun) reviewIndexed(ctx context.Context, r history.IndexedRun) (finished *runstate.State, pending bool) {
	exporter, req := n.exporter, n.request
	switch known := exporter.Store.Entry(req.Plan.Name, r.Run); {
	case errors.Is(known.Err, runstate.ErrNoRun):
	case known.Open():
		return nil, true // this state has tried it already
	case known.View.State.Decision == runstate.Abort || known.View.State.Undone():
		return nil, false
	case known.View.State.Final():
		return known.View.State, false
	}
	req.Plan, req.Key, req.Again = req.Plan.ForKey(r.Key), r.Key, r.Again
	at, err := exporter.openExisting(ctx, req.Plan.Of(r.Run).RowSinks())
	defer at.close()
	var mark *publish.Mark
	if err == nil {
		mark, err = at.lookup(ctx, req)
	}
	if mark == nil || mark.State().Begun.Slot < r.Slot {
		return nil, outcome.KeyFailure(err) == nil && exporter.Retry.Now().Sub(r.Run.Began()) < indexedFor
	}
	if r.Key != n.request.Key && !n.finishIndexed(ctx, req, at, mark) {
		return nil, true
	}
	return mark.State(), false
}

// finishIndexed finishes another key's commit if it can reach the staged data, and warns otherwise.
// It reports whether the export needs no further attention.
func (n *newRun) finishIndexed(ctx context.Context, req Request, at openSinks, mark *publish.Mark) bool {
	exporter, s := n.exporter, mark.State()
	output, err := exporter.outputOf(ctx, at.open, s, n.readOnly)
	if err == nil && output.Interrupted && output.Loss == "" && at.canPublish(ctx, s) && exporter.Store.Entry(s.Begun.Job, s.Begun.Run).Begun() == nil {
		r := exporter.Runner.SettleAt(ctx, mark, exporter.locate(ctx, req, s.Begun, at))
		if err = n.settled(r); err == nil {
			output.Interrupted = false
		}
	}
	if err == nil && (output.Interrupted || !s.Final()) && output.Loss == "" {
		if tail, _ := at.key(req).Tail(ctx); tail.Closed {
			return true // an operator has abandoned it
		}
		exporter.Log.Warn("another key of this job is only partly published; unless it is still running, run it again to finish it", "key", s.Begun.Key, "run", s.Begun.Export())
		return false
	}
	return err == nil
}

// canPublish reports whether all of a run's artifacts are at these sinks, staged or published.
func (at openSinks) canPublish(ctx context.Context, s *runstate.State) bool {
	for h := range s.Kept() {
		id := s.Begun.Sinks[h.Sink]
		i := slices.IndexFunc(at.open, func(sink *features.Sink) bool { return sink.Identity() == id.Identity })
		if i < 0 {
			continue // it holds rejects
		}
		if e, _ := at.open[i].Inspect(ctx, h); e.State != stage.Staged && e.State != stage.Published {
			return false
		}
	}
	return true
}

// warnIncremental warns if an incremental run of the job has exported some of a key's files.
func (n *newRun) warnIncremental(ctx context.Context) {
	for _, name := range n.index.last.Positions {
		key := publish.Key{Name: name, Sinks: publish.RowSinks(features.Sinks(n.sinks), n.begun.Sinks)}
		tail, _ := key.Tail(ctx) // only a warning depends on it
		if tail.Mark == nil || tail.Successor != nil || !kinshipOf(n.request.Plan, tail.Mark.State().Begun).filter {
			continue
		}
		position, _ := history.PositionAt(ctx, key, tail.Mark.State())
		var repeated []string
		for _, f := range n.request.files() {
			if _, exported := position.Files[f.Path]; exported {
				repeated = append(repeated, f.Path)
			}
		}
		if len(repeated) > 0 && len(n.begun.Supersedes) == 0 {
			n.exporter.Log.Warn("an incremental run of this job has already exported some of these source files, so their rows will be duplicated; use clinkctl position --redo-file to replace them instead",
				"files", outcome.Abbreviate(repeated))
		}
	}
}
