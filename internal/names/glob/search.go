package glob

import (
	"context"
	"path"
	"strings"
	"sync/atomic"
	"time"
)

// Search is the state of one listing, which reaches the stores through its context. It notices
// when a wildcard skips a name only because it starts with "_". A nil Search notices nothing.
type Search struct {
	// Underscores makes wildcards match such names, except for the markers of known tools.
	Underscores bool
	// Skipped is for whoever lists the source to report the data files that were left out.
	Skipped []string
	// Others is like Skipped, for a directory's files whose names do not show the source's format.
	Others []string
	// Empty is like Skipped, for the zero-byte files that were not downloaded. It has their modification times.
	Empty map[string]time.Time

	noticed atomic.Bool
}

type searchKey struct{}

// WithSearch returns a context in which stores match names with s.
func WithSearch(ctx context.Context, s *Search) context.Context {
	return context.WithValue(ctx, searchKey{}, s)
}

// From returns the Search of a context, or nil.
func From(ctx context.Context) *Search {
	s, _ := ctx.Value(searchKey{}).(*Search)
	return s
}

// Noticed reports whether a search with Underscores could find more.
func (s *Search) Noticed() bool { return s != nil && s.noticed.Load() }

// AddEmpty adds a file to Empty.
func (s *Search) AddEmpty(name string, modified time.Time) {
	if s == nil {
		return
	}

	if s.Empty == nil {
		s.Empty = map[string]time.Time{}
	}
	s.Empty[name] = modified
}

// MatchSegment is like the function of that name.
func (s *Search) MatchSegment(segment, name string) bool {
	if MatchSegment(segment, name) {
		return true
	}
	if s == nil || !strings.HasPrefix(name, "_") || isMarker(name) {
		return false
	}
	if ok, _ := path.Match(segment, name); !ok { // a malformed pattern matches nothing
		return false
	}
	s.noticed.Store(true)
	return s.Underscores
}

// Match is like the function of that name.
func (s *Search) Match(pattern, name string) bool {
	return s.match(Segments(pattern), strings.Split(name, "/"))
}

func (s *Search) match(segments, names []string) bool {
	switch {
	case len(segments) == 0 || len(names) == 0:
		return len(segments) == len(names)
	case segments[0] == Recursive:
		return s.match(segments[1:], names) || s.MatchSegment(Recursive, names[0]) && s.match(segments, names[1:])
	}
	return s.MatchSegment(segments[0], names[0]) && s.match(segments[1:], names[1:])
}

// isMarker reports whether a name is metadata or unfinished output of clinkctl, Hadoop, Spark,
// Hive, Impala, Delta Lake or macOS.
func isMarker(name string) bool {
	switch name {
	case "_clinkctl", "_SUCCESS", "_temporary", "_metadata", "_common_metadata", "_spark_metadata",
		"_impala_insert_staging", "_delta_log", "__MACOSX":
		return true
	}
	for _, prefix := range []string{"_manifest-", "_started_", "_committed_", "_tmp.", "__magic"} {
		if strings.HasPrefix(name, prefix) {
			return true
		}
	}
	return false
}
