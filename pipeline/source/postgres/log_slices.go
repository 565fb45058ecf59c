package postgres

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// slicer implements changerows.Slicer with ranges of pages. A row leaves its page only through a
// logged change, or through a rewrite, which gives its leaf another file.
//
// A partitioned table is read through its parent, whose privileges apply, so a slice takes the same
// pages of several leaves.
type slicer struct{ *followed }

// pageRange is the pages of a leaf that remain to be copied. End is the leaf's size when its copy
// began, since the rows of later pages come from the log.
type pageRange struct {
	File string `json:"file"`
	Next int64  `json:"next"`
	End  int64  `json:"end"`
}

// pageRanges has a range for each unfinished leaf, by OID.
type pageRanges map[string]pageRange

// Slice implements changerows.Slicer.
func (s slicer) Slice(ctx context.Context, rest json.RawMessage, bytes int64) (slice changerows.Slice, _ error) {
	if err := s.prepareLeader(ctx); err != nil {
		return slice, err
	}
	sizes, err := leafSizes(ctx, s.leader(), slices.Collect(maps.Keys(s.state.Leaves)), true)
	if err != nil {
		return slice, err
	}
	ranges, err := s.remaining(rest, sizes)
	if err != nil {
		return slice, err
	}

	// Continue with the leaves that have come furthest.
	var from int64
	for _, r := range ranges {
		from = max(from, r.Next)
	}
	current := maps.Clone(ranges)
	maps.DeleteFunc(current, func(_ string, r pageRange) bool { return r.Next != from })
	leaves := slices.Sorted(maps.Keys(current))

	to, err := s.trim(ctx, leaves, from, current.cut(sizes, from, bytes), bytes)
	if err != nil {
		return slice, err
	}
	slice.Bytes = current.bytesBefore(sizes, to)
	slice.Restrict = func(r sqldb.Relation) sqldb.Relation {
		return r.Where(inLeaves(leaves)).Where(inPages(from, to))
	}
	slice.Parts = current.divide(sizes, from, to, s.DB.(*table).catalog.pool.size)
	slice.SkipsChanges = len(s.copied) > 0

	for oid, r := range current {
		r.Next = to
		ranges[oid] = r
	}
	ranges.dropFinished()
	if len(ranges) == 0 {
		return slice, nil
	}
	slice.Left = ranges.bytesBefore(sizes, ranges.end())
	slice.Rest, err = json.Marshal(ranges)
	return slice, err
}

// remaining returns the pages that have yet to be copied, given those that the last slice has left.
func (s slicer) remaining(rest json.RawMessage, sizes map[string]leafSize) (pageRanges, error) {
	ranges := pageRanges{}
	if rest != nil {
		if err := json.Unmarshal(rest, &ranges); err != nil {
			return nil, fmt.Errorf("decode the stored progress of the copy: %w", err)
		}
	}

	// A partition may have left the table.
	maps.DeleteFunc(ranges, func(oid string, _ pageRange) bool { return sizes[oid].OID == "" })

	followsSweep := rest == nil && s.IsUnfinished()
	for _, leaf := range s.leaves {
		stored, isUnfinished := ranges[leaf.OID]
		wasRewritten := isUnfinished && stored.File != leaf.File
		if followsSweep || wasRewritten || slices.Contains(s.copied, leaf.OID) {
			ranges[leaf.OID] = pageRange{File: leaf.File, End: sizes[leaf.OID].Pages}
		}
	}

	ranges.dropFinished()
	return ranges, nil
}

func (ranges pageRanges) dropFinished() {
	maps.DeleteFunc(ranges, func(_ string, r pageRange) bool { return r.Next >= r.End })
}

// end returns the page at which the longest range ends.
func (ranges pageRanges) end() (page int64) {
	for _, r := range ranges {
		page = max(page, r.End)
	}
	return page
}

// bytesBefore estimates the stored size of the ranges up to a page, including their large values.
func (ranges pageRanges) bytesBefore(sizes map[string]leafSize, page int64) (bytes int64) {
	for oid, r := range ranges {
		bytesPerPage := sizes[oid].Bytes / max(1, sizes[oid].Pages)
		bytes += (min(page, r.End) - r.Next) * bytesPerPage
	}
	return bytes
}

// cut returns the page up to which ranges that start at from store the given bytes. It takes at least
// one page.
func (ranges pageRanges) cut(sizes map[string]leafSize, from, bytes int64) int64 {
	low, high := from+1, ranges.end()
	for low < high {
		middle := (low + high + 1) / 2
		if ranges.bytesBefore(sizes, middle) <= bytes {
			low = middle
		} else {
			high = middle - 1
		}
	}
	return low
}

// divide returns the conditions for at most n parts of similar size, which together have the given pages.
// The ranges start at from.
func (ranges pageRanges) divide(sizes map[string]leafSize, from, to int64, n int) (parts []string) {
	bytes := ranges.bytesBefore(sizes, to)
	start := from
	for i := 1; i < n; i++ {
		end := ranges.cut(sizes, from, bytes*int64(i)/int64(n))
		if start < end && end < to {
			parts = append(parts, inPages(start, end))
			start = end
		}
	}
	return append(parts, inPages(start, to))
}

// A slice is sampled at one page in sampleDistance, and at no more than maxSamples.
const (
	sampleDistance = 16
	maxSamples     = 64
)

// trim returns an earlier end for some pages if a sample shows that their values exceed the given
// bytes. The stored size misleads where values are compressed, or where the large ones cluster.
func (s slicer) trim(ctx context.Context, leaves []string, from, to, bytes int64) (int64, error) {
	var lengths []string
	for _, c := range s.root.Columns {
		if c.Large && s.Needs.Reads(c.Name) {
			lengths = append(lengths, "coalesce(sum(octet_length(t."+sqldb.Postgres.Quote(c.Name)+"::text)), 0)")
		}
	}
	if len(lengths) == 0 || to-from == 1 {
		return to, nil
	}

	page := s.aliased().Where(inLeaves(leaves)).
		Where("ctid >= format('(%s,0)', sample.page)::tid AND ctid < format('(%s,0)', sample.page + 1)::tid")
	distance := max(sampleDistance, (to-from)/maxSamples)
	query := fmt.Sprintf("SELECT (%s) FROM generate_series(%d::int8, %d, %d) sample(page) ORDER BY page",
		page.Select(strings.Join(lengths, " + ")), from, to-1, distance)
	sampled, err := s.leader().Query(ctx, query)
	if err != nil {
		return 0, err
	}

	// Each sampled page stands for those up to the next one.
	for i, text := range sampled.Values() {
		perPage := dbconn.Integer(text)
		if perPage*distance > bytes {
			end := from + int64(i)*distance + bytes/perPage
			return min(to, max(from+1, end)), nil
		}
		bytes -= perPage * distance
	}
	return to, nil
}

// inLeaves returns the SQL condition for the rows of some leaves.
func inLeaves(oids []string) string { return "tableoid = ANY ('" + arrayOf(oids) + "')" }

// inPages returns the SQL condition for the rows from one page up to, but excluding, another.
func inPages(from, to int64) string {
	return fmt.Sprintf("ctid >= '(%d,0)' AND ctid < '(%d,0)'", from, to)
}

// aliased returns the table's relation under the name t.
func (s slicer) aliased() sqldb.Relation {
	r := s.Relation
	r.Table += " t"
	return r
}

// leader returns the session that has the snapshot.
func (s slicer) leader() *database { return s.DB.(*table).catalog.database }

// prepareLeader makes that session ready to look up a few rows of the table. Whatever the statistics
// say, it must not scan the whole table for them.
func (s slicer) prepareLeader(ctx context.Context) error {
	return dbconn.Exec(ctx, s.leader().leader, toSavepoint+noJIT+s.DB.(*table).settings+"; SET LOCAL enable_seqscan = off")
}
