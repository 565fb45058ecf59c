// Package streams divides a run into streams. A stream is one table's way from the source to its
// sinks. It has a single-table plan and numbers its own splits and sinks from 0, so that connectors
// and the data path need not know about the others. A job has one stream unless it has Source.Tables.
//
// The journal has one layout for a job's only table, and another for many. Package export writes both,
// in opened.outline, and [OfRun] and history.Views read them.
package streams

import (
	"context"
	"encoding/json"
	"slices"
	"sort"

	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// Stream is one table of a run.
type Stream struct {
	Table  string // its name, or "" for a job's only table
	Plan   plan.Plan
	Source source.Source // nil until it is opened
	Sinks  []int         // the run's number for each of Plan.Sinks

	// RangeKey has the columns that bound its key ranges, if any. It is set when the source is split.
	RangeKey []string

	// These are set once the run has begun.
	Fingerprint json.RawMessage
	FirstSplit  int // the run's number for Splits[0]
	Splits      []runstate.Split
}

// OfRun returns the streams of a run that has begun, with its template variables.
// p has the sinks of all streams.
func OfRun(p plan.Plan, b *runstate.Begun) (all []*Stream) {
	if !p.ManyTables() {
		p.Vars = p.RunVars(b.Key, b.Export())
		s := &Stream{Plan: p, Fingerprint: b.Source, Splits: b.Splits}
		for i := range p.Sinks {
			s.Sinks = append(s.Sinks, i)
		}
		return []*Stream{s}
	}
	for i, stream := range b.Streams {
		s := &Stream{Table: stream.Table, Sinks: b.SinksOf(i + 1), Fingerprint: b.Source}
		s.Plan, _ = plan.Decode(stream.Plan) // decoding p has checked it
		s.Plan.Columns = sharedColumns(s.Plan.Columns, stream.Columns)
		s.Plan.Sinks, s.Plan.Vars = Select(s, p.Sinks), s.Plan.RunVars(b.Key, b.Export())
		all = append(all, s)
	}
	for i, split := range b.Splits {
		s := all[split.Stream-1]
		s.FirstSplit, s.Splits = i-len(s.Splits), append(s.Splits, split)
	}
	return all
}

// TableOf returns the Table of the stream that a run's sink belongs to, or "" for one of the plan's own.
func TableOf(b *runstate.Begun, sink int) string {
	if stream := b.Sinks[sink].Stream; stream > 0 {
		return b.Streams[stream-1].Table
	}
	return ""
}

// Named adds the name of one of many tables to an error, which may be nil.
func Named(table string, err error) error {
	if err == nil || table == "" {
		return err
	}
	return tablename.Wrap(table, err)
}

// Only returns a copy of the stream with some of its sinks.
func (s *Stream) Only(keep func(plan.Sink) bool) *Stream {
	part := *s
	part.Plan.Sinks, part.Sinks = nil, nil
	for i, sink := range s.Plan.Sinks {
		if keep(sink) {
			part.Plan.Sinks, part.Sinks = append(part.Plan.Sinks, sink), append(part.Sinks, s.Sinks[i])
		}
	}
	return &part
}

// Select returns a stream's elements of a list that has one for each of the run's sinks.
func Select[T any](s *Stream, bySink []T) (own []T) {
	for _, i := range s.Sinks {
		own = append(own, bySink[i])
	}
	return own
}

// Ranges returns the stream's share of the run's ranges, in its own numbering.
func (s *Stream) Ranges(ranges []runstate.Range) []runstate.Range {
	own := ShiftSplits(ranges, -s.FirstSplit)
	return slices.DeleteFunc(own, func(r runstate.Range) bool { return r.Split < 0 || r.Split >= len(s.Splits) })
}

// OpenRanges is Ranges for a list in the order of its splits, such as State.Open, and does not scan it.
func (s *Stream) OpenRanges(open []runstate.Range) []runstate.Range {
	from := sort.Search(len(open), func(i int) bool { return open[i].Split >= s.FirstSplit })
	to := sort.Search(len(open), func(i int) bool { return open[i].Split >= s.FirstSplit+len(s.Splits) })
	return s.Ranges(open[from:to])
}

// Size returns the source bytes in ranges of the stream.
func (s *Stream) Size(ranges []runstate.Range) (bytes int64) {
	for _, r := range ranges {
		bytes += s.Source.Size(r)
	}
	return bytes
}

// Head returns the source's header if the plan copies records without decoding them.
func (s *Stream) Head(ctx context.Context) ([]byte, error) {
	if s.Plan.Copied || len(s.Plan.Columns) == 0 {
		return s.Source.Head(ctx)
	}
	return nil, nil
}

// ForJournal converts a unit that the stream has staged to the run's numbering.
func (s *Stream) ForJournal(u runstate.Unit) runstate.Unit {
	u.Ranges = ShiftSplits(u.Ranges, s.FirstSplit)
	u.Assigned = ShiftSplits(u.Assigned, s.FirstSplit)
	u.Handles = slices.Clone(u.Handles)
	for i, h := range u.Handles {
		u.Handles[i].Sink = s.Sinks[h.Sink]
	}
	return u
}

// ShiftSplits returns a copy of ranges with by added to their split numbers.
func ShiftSplits(ranges []runstate.Range, by int) []runstate.Range {
	ranges = slices.Clone(ranges)
	for i := range ranges {
		ranges[i].Split += by
	}
	return ranges
}
