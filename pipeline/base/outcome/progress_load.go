package outcome

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/message/loading"
	"github.com/clinkctl/clinkctl/pipeline/base/outline"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// CountLoads returns a context in which the rows that sinks load from their spools count toward p.
func CountLoads(ctx context.Context, p *Progress) context.Context {
	return loading.With(ctx, func(at loading.Position) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.load.advance(at)
	})
}

// loadTracker follows the spool files that a run loads once it has read its source.
type loadTracker struct {
	sinks        map[int]bool // the journal's sinks that have such files
	destinations int64        // how many of them receive each row
	files        map[runstate.HandleID]loading.Position

	total       int64 // the size of the files
	bytes, rows int64 // loaded
}

// loadsAfterReading reports whether a sink receives its rows only from its spool. The other sinks
// with a spool write while the source is read, and keep the file in case they lose their transaction.
func loadsAfterReading(p plan.Plan, s plan.Sink) bool {
	return s.Records != nil && s.Records.Spools && (s.Records.Ordered || p.ManyTables())
}

func trackLoads(s *runstate.State) loadTracker {
	t := loadTracker{sinks: map[int]bool{}, files: map[runstate.HandleID]loading.Position{}}
	p, _ := outline.Plan(s.Begun) // an unreadable plan is reported as the run's error
	sinks := outline.TableSinks(p)
	for _, sink := range sinks {
		if loadsAfterReading(p, sink) {
			t.destinations++
		}
	}

	// The sinks of each table are in the order of the plan's.
	seen := map[int]int{}
	for i, id := range s.Begun.Sinks {
		n := seen[id.Stream]
		seen[id.Stream]++
		t.sinks[i] = n < len(sinks) && loadsAfterReading(p, sinks[n])
	}

	t.add(s.Outstanding())
	return t
}

// add expects the spool files among some handles to be loaded. A file that is staged again counts once.
func (t *loadTracker) add(handles []runstate.Handle) {
	for _, h := range handles {
		if _, known := t.files[h.ID()]; t.sinks[h.Sink] && !known {
			t.files[h.ID()] = loading.Position{}
			t.total += h.Bytes
		}
	}
}

// advance keeps the furthest position in each file, since a sink may read a part of it again.
func (t *loadTracker) advance(at loading.Position) {
	id := runstate.HandleID{Sink: at.Sink, Name: at.Name}
	before, known := t.files[id]
	if !known || at.Bytes <= before.Bytes {
		return
	}

	t.files[id] = at
	t.bytes += at.Bytes - before.Bytes
	t.rows += at.Rows - before.Rows
}

// loadedRows returns the average over the destinations, which is comparable with the rows read.
func (t *loadTracker) loadedRows() int64 { return t.rows / max(1, t.destinations) }
