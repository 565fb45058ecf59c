package outcome

import (
	"slices"
	"sync"

	"github.com/clinkctl/clinkctl/runstate"
)

// Progress tracks the current run. It is safe for concurrent use.
type Progress struct {
	mu  sync.Mutex
	now Snapshot // the totals are computed by Snapshot

	read     bool          // the whole source has been read, whatever its estimated size
	combined bool          // all units count toward subtask 0
	tables   *tableTracker // set if the run has many tables, which all count toward subtask 0

	load   loadTracker
	isLink bool // the run is one checkpoint of an export that commits each
	done   bool // the run has succeeded, and no link follows it

	// These outlast a run.
	copies                     copyTracker
	earlierRead, earlierLoaded int64 // the rows of the command's earlier steps or links
}

// Share is the progress on a portion of the source.
type Share struct {
	Total int64 `json:"source_bytes"` // bytes that this process has to read
	Bytes int64 `json:"bytes"`        // bytes read
	Rows  int64 `json:"rows"`         // rows decoded
	Units int64 `json:"units"`        // prepared
}

// Snapshot is Progress at one moment.
type Snapshot struct {
	Share                       // sum over the subtasks
	Kept      int64             `json:"kept_bytes"`         // source bytes staged by earlier attempts
	Decision  runstate.Decision `json:"decision,omitempty"` // of the run
	Artifacts int64             `json:"artifacts"`          // files to publish, known after the decision
	Published int64             `json:"published"`          // files published
	Subtasks  []Share           `json:"subtasks,omitempty"` // by number
	Tables    *TableProgress    `json:"tables,omitempty"`   // if the run has many
	Overall   *Overall          `json:"overall,omitempty"`  // if the run loads a spool, or is part of a copy
}

// Snapshot returns the current progress.
func (p *Progress) Snapshot() Snapshot {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.now
	now.Subtasks = slices.Clone(now.Subtasks)
	if p.tables != nil {
		var overestimate int64
		now.Tables, overestimate = p.tables.progress()
		if overestimate > 0 {
			now.Subtasks[0].Bytes += overestimate
		}
	}
	for i := range now.Subtasks {
		s := &now.Subtasks[i]
		if p.read {
			s.Bytes = max(s.Bytes, s.Total)
		}
		now.add(*s)
	}
	if now.Overall == nil { // otherwise it is another process's
		now.Overall = p.overall(now)
	}
	return now
}

// Begin resets the progress for a new run.
func (p *Progress) Begin(s *runstate.State) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.reset(len(p.copies.tables) > 0 || s.Begun.Continues())
	p.tables = trackTables(s)
	p.load = trackLoads(s)
	p.isLink = s.Begun.Chain != nil
	p.decided(s)
}

// reset forgets the current run. If the next one continues its work, its committed rows still count.
func (p *Progress) reset(continues bool) {
	if !continues {
		p.earlierRead = 0
		p.earlierLoaded = 0
	} else if p.now.Decision == runstate.Commit {
		for _, s := range p.now.Subtasks {
			p.earlierRead += s.Rows
		}
		p.earlierLoaded += p.load.loadedRows()
	}

	p.now = Snapshot{}
	p.combined = false
	p.tables = nil
	p.load = loadTracker{}
	p.done = false
}

// decided records the decision and the number of files to publish.
func (p *Progress) decided(s *runstate.State) {
	p.now.Decision = s.Decision
	p.read = s.Decision == runstate.Commit && s.Begun.Chain == nil
	if s.Decision != runstate.Commit {
		return
	}
	for range s.Kept() {
		p.now.Artifacts++
	}
	p.now.Published = p.now.Artifacts - int64(len(s.Outstanding()))
}

// Follow applies a journal record.
func (p *Progress) Follow(s *runstate.State, r runstate.Record) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if r.Prepared != nil {
		p.load.add(r.Prepared.Handles)
	}

	switch {
	case r.Ended != nil:
		p.done = r.Ended.Outcome == runstate.Done && (!p.isLink || s.Final())
	case r.Prepared != nil && p.tables != nil:
		p.share(0).Units++
		p.tables.prepared(r.Prepared)
	case r.Prepared != nil && p.combined:
		p.share(0).Units++
	case r.Prepared != nil:
		p.share(r.Prepared.Subtask).Units++
	case r.Decided != nil:
		p.decided(s)
	case r.Finished != nil && s.Decision == runstate.Commit:
		p.now.Published++
	}
}

// share returns a subtask's counters. The caller holds p.mu.
func (p *Progress) share(subtask int) *Share {
	for len(p.now.Subtasks) <= subtask {
		p.now.Subtasks = append(p.now.Subtasks, Share{})
	}
	return &p.now.Subtasks[subtask]
}

// Keep records the source bytes that earlier attempts staged.
func (p *Progress) Keep(bytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.now.Kept = bytes
}

// Assign adds to a subtask's total.
func (p *Progress) Assign(subtask int, bytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.add(subtask, Share{Total: bytes})
}

// Read adds to a subtask's counters.
func (p *Progress) Read(subtask int, bytes, rows int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.add(subtask, Share{Bytes: bytes, Rows: rows})
}

// add counts toward a subtask, and toward its table if the run has many. The caller holds p.mu.
func (p *Progress) add(subtask int, more Share) {
	if p.tables != nil {
		p.tables.add(subtask, more)
		subtask = 0
	}
	p.share(subtask).add(more)
}

func (s *Share) add(more Share) {
	s.Total, s.Bytes, s.Rows, s.Units = s.Total+more.Total, s.Bytes+more.Bytes, s.Rows+more.Rows, s.Units+more.Units
}

// Combine reports the current run as one subtask, since remote tasks are too many to list.
func (p *Progress) Combine() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.combined = true
}

// Prepared counts a unit that this process does not journal.
func (p *Progress) Prepared() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.share(0).Units++
}

// Mirror replaces the progress with that of another process.
func (p *Progress) Mirror(s Snapshot) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.now = s
	p.now.Share = Share{}
}
