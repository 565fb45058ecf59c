package runstate

import (
	"cmp"
	"fmt"
	"slices"
	"time"
	"unicode/utf8"
)

// Chain makes a run one link of an export that commits per checkpoint. A link commits whatever it
// has staged, and the ranges that remain open are the next link's input.
type Chain struct {
	Export Token `json:"export"` // ID of the first link
	Number int   `json:"number"` // of this link, from 1

	// What the earlier links committed. Adjacent ranges are merged and have no digest.
	Done     []Range `json:"done,omitempty"`
	Rows     int64   `json:"rows,omitempty"`
	Rejected int64   `json:"rejected,omitempty"`
	Filtered int64   `json:"filtered,omitempty"`
	Bytes    int64   `json:"bytes,omitempty"`
	Files    int     `json:"files,omitempty"`
}

// Position is how far an incremental job has read once the run commits.
type Position struct {
	Start string `json:"start,omitempty"` // the starting position given to the first run

	// The run reads the rows with Low < Cursor <= High.
	Cursor string `json:"cursor,omitempty"`
	Low    string `json:"low,omitempty"`
	High   string `json:"high,omitempty"`
	Open   bool   `json:"open,omitempty"` // High is not known until a Unit has a Bookmark

	// The exported files are those in the marks from slot Base to this one. Total counts them.
	Base  int          `json:"base,omitempty"`
	Files []SourceFile `json:"files,omitempty"`
	Total int          `json:"total,omitempty"`
}

// TableCursors is the Cursor of a run whose plan holds a position for each table.
const TableCursors = "*"

// LogCursor is the Cursor of a run that reads its source's log of changes. Its plan holds the position.
const LogCursor = "(log)"

// BookmarkCursor is the Cursor of a run whose source defines its positions, as opaque text.
const BookmarkCursor = "(bookmark)"

// shownBookmark is the number of characters of a bookmark that Describe shows.
const shownBookmark = 80

// Describe returns the position as shown to users.
func (p *Position) Describe() string {
	switch {
	case p.Cursor == TableCursors:
		return "one cursor value per table"
	case p.Cursor == "":
		return fmt.Sprintf("source files: %d", p.Total)
	case p.High == "":
		return "beginning"
	case p.Cursor == LogCursor:
		return "log position " + p.High
	case p.Cursor == BookmarkCursor && utf8.RuneCountInString(p.High) > shownBookmark:
		return fmt.Sprintf("bookmark %.*q...", shownBookmark, p.High)
	case p.Cursor == BookmarkCursor:
		return fmt.Sprintf("bookmark %q", p.High)
	}
	return p.Cursor + " <= " + p.High
}

// SourceFile is a file that an incremental job has exported.
type SourceFile struct {
	Path    string    `json:"path"`
	Bytes   int64     `json:"bytes"`
	ModTime time.Time `json:"mtime"`
	Change  int64     `json:"ctime,omitempty"` // of a local file's inode, in Unix nanoseconds
	Version string    `json:"version,omitempty"`
	Digest  string    `json:"digest,omitempty"` // of the whole file; empty if it predates the first run
}

// Superseded is an earlier run of the same key whose output this run deletes after publishing.
type Superseded struct {
	Run   Token               `json:"run"`
	Files map[string][]string `json:"files"` // by sink identity
}

// Export returns the ID that users know the export by.
func (b *Begun) Export() Token {
	if b.Chain != nil {
		return b.Chain.Export
	}
	return b.Run
}

// Continues reports whether earlier links of the run's export are already published.
func (b *Begun) Continues() bool { return b.Chain != nil && b.Chain.Number > 1 }

// MarkKey returns the key under which the run's mark is stored, or "" if it has none.
func (b *Begun) MarkKey() string { return cmp.Or(b.Key, b.Sequence) }

// Final reports whether committing the run completes its export.
func (s *State) Final() bool { return s.Begun.Chain == nil || len(s.Open()) == 0 }

// Committable returns nil if the run may commit: it covers the source, or is a link with progress.
func (s *State) Committable() error {
	if s.Begun.Chain != nil && slices.ContainsFunc(s.Units, func(u UnitState) bool { return !u.Dropped }) {
		return nil
	}
	return s.Tiled()
}

// Totals returns the counts of the export up to and including this run. Done is left empty.
func (s *State) Totals() Chain {
	var c Chain
	if s.Begun.Chain != nil {
		c = *s.Begun.Chain
	}
	c.Done = nil
	if s.Begun.Continues() && s.Decision == Abort {
		return c
	}
	c.Rows += s.Rows()
	c.Rejected += s.Rejected()
	c.Filtered += s.Filtered()
	for h := range s.Kept() {
		c.Files, c.Bytes = c.Files+1, c.Bytes+h.Bytes
	}
	return c
}

// NextLink returns the begun record of the link that continues a committed one.
func (s *State) NextLink(run Token, slot int) Begun {
	b, chain := *s.Begun, s.Totals()
	chain.Number++
	chain.Done = MergeRanges(slices.Concat(s.covered...))
	b.Follows = b.Run
	b.Run = run
	b.Slot = slot
	b.Chain = &chain
	if b.Position != nil {
		b.Position = new(*b.Position)
		b.Position.Files = nil // recorded by the earlier link
	}
	return b
}

// Staged returns the source ranges of the run's own units.
func (s *State) Staged() (ranges []Range) {
	for _, u := range s.Units {
		if !u.Dropped {
			ranges = append(ranges, u.Ranges...)
		}
	}
	return SortRanges(ranges)
}

// SortRanges sorts ranges in place, in source order, and returns them.
func SortRanges(ranges []Range) []Range {
	slices.SortFunc(ranges, Range.compare)
	return ranges
}

// MergeRanges joins the adjacent ones of sorted ranges and drops the digests.
func MergeRanges(ranges []Range) (merged []Range) {
	for _, r := range ranges {
		r.Digest = ""
		if n := len(merged) - 1; n >= 0 && merged[n].Split == r.Split && merged[n].To == r.From {
			merged[n].To, merged[n].End = r.To, r.End
		} else {
			merged = append(merged, r)
		}
	}
	return merged
}

func checkChain(b *Begun) error {
	if b.Chain == nil {
		return nil
	}
	empty := State{Begun: b, covered: make([][]Range, len(b.Splits))}
	return empty.checkRanges(b.Chain.Done)
}

// WhyYielded is the stored reason for aborting a run whose slot another run committed.
const WhyYielded = "another run committed first"

// Yielded reports whether the run was aborted only because another one did its work.
func (s *State) Yielded() bool { return s.Decision == Abort && s.Why == WhyYielded }

// WhyUndone is the stored reason for ending a run whose destination was restored to a time before it.
// It is the reason of an abort or, once the run has committed, a warning of its last record.
const WhyUndone = "a destination was restored to a time before the run"

// WhyRetracted is the warning in the last record of a run whose commit decision was taken back.
const WhyRetracted = "a table rejected the run, so its commit was retracted"

// Undone reports whether the run has ended for one of those reasons, so that it does not count as an export.
func (s *State) Undone() bool {
	return s.Why == WhyUndone || s.Retracted() || s.Ended != nil && slices.Contains(s.Ended.Warnings, WhyUndone)
}

// Retracted reports whether the run has ended with WhyRetracted.
func (s *State) Retracted() bool {
	return s.Ended != nil && slices.Contains(s.Ended.Warnings, WhyRetracted)
}

// IsPlain reports whether the run has neither a user's key nor a position.
func (b *Begun) IsPlain() bool { return b.Key == "" && b.Position == nil }
