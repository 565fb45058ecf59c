package csv

import (
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
)

const (
	minBulkChunk      = 16 << 10 // bytes of a chunk that repay the buffers of sampleInBulk
	minParallelValues = 4096     // values that repay starting goroutines
)

// sampleInBulk samples the records from chunk[from] on, up to the first unusual one, and returns where
// that begins. It finds all their fields first, and then examines the columns in parallel. Each column
// sees its values in order, so the result does not depend on the number of cores.
func (s *sampler) sampleInBulk(chunk []byte, from int) int {
	if s.cells { // record also tallies the kinds of cells
		return from
	}

	q := &s.quick
	if q.fields == nil && len(chunk) >= minBulkChunk {
		unparsed := decoder{splitter: s.splitter, layout: layout{fields: slices.Repeat([]int{-1}, len(s.fields))}}
		*q = unparsed.newQuick()
	}
	if !q.inBulk {
		return from
	}
	s.found = s.found[:0]
	for more := true; more; more = q.rows == q.most {
		q.begin(chunk, from, len(chunk))
		s.findFields(from)
		for row := range q.rows {
			s.notice(chunk, int(q.starts[row]), int(q.starts[row+1]))
		}
		s.undouble()
		s.found = append(s.found, q.spans[:q.rows*len(s.fields)]...)
		from = int(q.starts[q.rows])
	}
	if len(s.found) > 0 {
		s.tallyAll(chunk)
	}
	return from
}

func (s *sampler) tallyAll(chunk []byte) {
	var next atomic.Int64
	tally := func() {
		for k := int(next.Add(1)) - 1; k < len(s.fields); k = int(next.Add(1)) - 1 {
			s.tally(k, chunk)
		}
	}
	var others sync.WaitGroup
	cores := min(runtime.GOMAXPROCS(0), len(s.fields), len(s.found)/minParallelValues)
	if s.comma {
		cores = 1 // withPoint changes bytes that the parsers of other fields load
	}
	for range cores - 1 {
		others.Go(tally)
	}
	tally()
	others.Wait()
}

// tally examines field k of the records that were found, except for NULL and "", which fit every type.
func (s *sampler) tally(k int, chunk []byte) {
	c := s.columns[s.fields[k]] // a copy, so that the cores do not write to one cache line
	for i := k; i < len(s.found); i += len(s.fields) {
		span := s.found[i]
		if span.Len == 0 && s.quick.isQuoted(span) || (span.Len == 0 || s.quick.nulls) && s.isNullSpan(span) {
			continue
		}
		text := chunk[span.Off : span.Off+span.Len]
		c.readings.Add(text, &c.guess, s.punctuation)
		if s.comma {
			text = s.withPoint(text)
		}
		c.guess.Add(text)
	}
	s.columns[s.fields[k]] = c
}
