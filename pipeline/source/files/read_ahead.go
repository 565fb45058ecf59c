package files

import (
	"context"

	"github.com/clinkctl/clinkctl/pipeline/sources/sourcefiles"
	"github.com/clinkctl/clinkctl/runstate"
)

// The bytes that are fetched ahead inside large files.
const (
	rangeBudget    = 32 << 20 // by all subtasks
	minRangeBudget = 8 << 20  // by each
)

// ReadAhead implements features.AheadReader. Unless the first file is in memory, it fetches that and
// the next ones concurrently: small files whole, and the start of the others.
func (s *fileSource) ReadAhead(ctx context.Context, work []runstate.Range) {
	s.exporting.Store(true)

	files, lengths := s.filesAhead(work)
	fetch := func(f file) (struct{}, error) {
		now, ends, err := s.peek(ctx, f.Path, lengths[f.Path])
		i, _ := s.place(f.Path)
		if err == nil && same(now, s.base(i)) {
			ends.isAhead = true
			s.cache.put(f.Path, ends, planningBytes+readAheadBytes)
		}
		return struct{}{}, err
	}

	// Open reports a file that has changed or cannot be read, when its turn comes.
	_ = inOrder(s, files, fetch, func(int, struct{}) error { return nil })
}

// filesAhead returns the files to fetch before work[0] is opened, and how many bytes of each.
func (s *fileSource) filesAhead(work []runstate.Range) (files []file, lengths map[string]int64) {
	share := readAheadBytes / int64(max(1, s.plan.Subtasks))
	room := min(share, planningBytes+readAheadBytes-s.cache.size())

	lengths = map[string]int64{}
	for i, r := range work[:min(len(work), pendingResults)] {
		f, err := s.file(s.splits[r.Split].Part)
		if err != nil || !s.isRemote(f.Path) || f.Version == "" { // the cache needs a version
			break
		}
		if i > 0 && !s.store.MayOverlap(f.Path) {
			break
		}

		length := s.bytesAhead(f, r, share/4)
		if length == 0 && i == 0 {
			break
		}
		if length == 0 || lengths[f.Path] > 0 {
			continue
		}

		room -= length + entryBytes
		if room < 0 {
			break
		}
		files = append(files, f)
		lengths[f.Path] = length
	}
	return files, lengths
}

// bytesAhead returns how many bytes to fetch from a file's start for one of its ranges, or 0.
func (s *fileSource) bytesAhead(f file, r runstate.Range, wholeLimit int64) int64 {
	ends, hasStart := s.cached(f.Path)
	if f.Ignored || ends.isAhead || s.isCachedWhole(f.Path) {
		return 0
	}

	// Only some columns of a table may be needed.
	_, isTable := s.layout.(table)
	if isTable {
		wholeLimit = min(wholeLimit, 2*peekWholeBytes)
	}
	readsMost := s.size(f, r) > f.Size/2
	if f.Size <= startBytes || (readsMost && f.Size <= wholeLimit) {
		return f.Size
	}

	if hasStart {
		return 0
	}
	return startBytes
}

// rangeBudgetOf returns how many bytes a reader may fetch ahead inside a file. A preview needs too
// few rows for that, and all requests to an SFTP server share one connection's window.
func (s *fileSource) rangeBudgetOf(path string) int64 {
	if !s.exporting.Load() || sourcefiles.MayWithdraw(path) {
		return 0
	}
	return max(minRangeBudget, rangeBudget/int64(max(1, s.plan.Subtasks)))
}
