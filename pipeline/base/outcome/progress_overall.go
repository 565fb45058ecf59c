package outcome

import (
	"maps"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// Overall is the progress of work that is more than one read of the source: a run that then loads
// its rows from a spool, or the copies of a change capture job, which may take many runs.
type Overall struct {
	Phase   Phase   `json:"phase"`
	Percent int64   `json:"percent"` // reading and loading count half each; 100 only in PhaseDone
	Read    float64 `json:"read"`    // the estimated fraction, including the work of earlier commands
	Loaded  float64 `json:"loaded"`  // likewise

	RowsRead   int64 `json:"rows_read"`   // by this command
	RowsLoaded int64 `json:"rows_loaded"` // likewise; 0 without a spool
}

// Phase says what a command is doing.
type Phase string

// The phases, in the order of one run.
const (
	PhaseCatchingUp Phase = "catching up"    // with the source's log, before more can be copied
	PhaseComparing  Phase = "comparing keys" // of a mirror that is copied again
	PhaseReading    Phase = "reading"
	PhaseLoading    Phase = "loading"
	PhaseCommitting Phase = "committing"
	PhaseDone       Phase = "done"
)

// copyTracker adds up the copies of a change capture job, as the current run leaves them.
type copyTracker struct {
	tables map[string]plan.TableCopy // includes those that the command's earlier runs have completed

	bytes, done, read    int64 // the sums of the fields of plan.TableCopy
	sweeping, unfinished bool  // true of any table
}

// FollowCopies makes p report the next run as a part of some copies, or by itself if there are none.
// It reports whether a table is new among them.
func FollowCopies(p *Progress, copies []plan.TableCopy) (hasNew bool) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.reset(p.copies.unfinished && len(copies) > 0)
	if len(copies) == 0 {
		p.copies = copyTracker{}
		return false
	}

	// A complete table is no longer listed. It still counts, or the percentage would fall.
	t := copyTracker{tables: map[string]plan.TableCopy{}}
	maps.Copy(t.tables, p.copies.tables)
	maps.DeleteFunc(t.tables, func(_ string, c plan.TableCopy) bool { return c.Phase != plan.CopyComplete })
	for _, c := range copies {
		_, known := p.copies.tables[c.Table]
		hasNew = hasNew || !known
		t.tables[c.Table] = c
		t.read += c.Read
	}

	for _, c := range t.tables {
		t.bytes += c.Bytes
		t.done += c.Done
		t.sweeping = t.sweeping || c.Phase == plan.CopySweeping
		t.unfinished = t.unfinished || c.Phase != plan.CopyComplete
	}
	p.copies = t
	return hasNew
}

// widen turns the progress of a run into that of the copies.
func (t *copyTracker) widen(o *Overall) {
	if t.bytes > 0 || t.unfinished {
		before, step := fraction(t.done-t.read, t.bytes), fraction(t.read, t.bytes)
		o.Read = before + step*o.Read
		o.Loaded = before + step*o.Loaded
	}

	isCopying := t.read > 0 && o.Phase != PhaseDone
	switch {
	case isCopying || !t.unfinished:
	case t.sweeping:
		o.Phase = PhaseComparing
	default:
		o.Phase = PhaseCatchingUp
	}
}

// overall returns nil if now says all there is to say. The caller holds p.mu.
func (p *Progress) overall(now Snapshot) *Overall {
	isCopy := len(p.copies.tables) > 0
	phase := p.phase()
	isSized := now.Total > 0 && now.Bytes <= now.Total
	isMeasurableLoad := p.load.destinations > 0 && (isSized || phase != PhaseReading)
	if now.Decision == runstate.Abort || !(isCopy || isMeasurableLoad) {
		return nil
	}

	o := &Overall{
		Phase:      phase,
		Loaded:     fraction(p.load.bytes, p.load.total),
		RowsRead:   p.earlierRead + now.Rows,
		RowsLoaded: p.earlierLoaded + p.load.loadedRows(),
	}
	if isSized {
		o.Read = fraction(now.Kept+now.Bytes, now.Kept+now.Total)
	}
	if phase == PhaseDone {
		o.Loaded = 1
	}

	switch {
	case p.isLink && phase != PhaseDone: // it loads only what it has read, and earlier links the rest
		earlier := min(o.Read, fraction(now.Kept, now.Kept+now.Total))
		o.Loaded = earlier + (o.Read-earlier)*o.Loaded
	case phase != PhaseReading: // whatever the source's estimated size
		o.Read = 1
	}
	if p.load.destinations == 0 {
		o.Loaded = o.Read
	}
	if isCopy {
		p.copies.widen(o)
	}

	o.Percent = min(99, int64(50*(o.Read+o.Loaded)))
	if o.Phase == PhaseDone {
		o.Percent = 100
	}
	return o
}

// phase returns that of the current run. The caller holds p.mu.
func (p *Progress) phase() Phase {
	switch {
	case p.done:
		return PhaseDone
	case p.load.bytes == 0 && p.now.Decision != runstate.Commit:
		return PhaseReading
	case p.load.bytes < p.load.total:
		return PhaseLoading
	}
	return PhaseCommitting
}

// fraction returns part/whole, from 0 to 1.
func fraction(part, whole int64) float64 {
	return min(1, max(0, float64(part)/float64(max(1, whole))))
}
