//go:build !slim

package iceberg

import (
	"context"
	"strconv"

	"github.com/apache/iceberg-go/table"
	"golang.org/x/sync/semaphore"

	"github.com/clinkctl/clinkctl/internal/sink/rehearse"
	"github.com/clinkctl/clinkctl/runstate"
)

// shared is what the tables of a set have in common, apart from their connections. A single table
// has its own.
type shared struct {
	files      *fileCache
	memory     *semaphore.Weighted // see reserve
	rehearsals rehearse.Buckets
}

func newShared() *shared {
	return &shared{files: newFileCache(), memory: semaphore.NewWeighted(memoryShares)}
}

// The memory of a commit or a compaction grows with its table, up to limits that were chosen for one
// table at a time. A table takes one share of that memory, and another for each of these amounts.
const (
	memoryShares  = 8
	bytesPerShare = 16 << 20
	rowsPerShare  = 250_000
	filesPerShare = 500
)

// reserve waits until there is memory to work on the table, with some artifacts added to it.
func (s *sink) reserve(ctx context.Context, added []runstate.Handle) (release func(), _ error) {
	shares := sharesOf(s.lastLoaded().CurrentSnapshot(), added)
	if err := s.storage.shared.memory.Acquire(ctx, shares); err != nil {
		return nil, err
	}
	return func() { s.storage.shared.memory.Release(shares) }, nil
}

// sharesOf returns the shares of memory for a table. Its snapshot is nil if it has none.
func sharesOf(current *table.Snapshot, added []runstate.Handle) int64 {
	var size, rows, files int64
	if current != nil {
		totals := map[string]*int64{"total-files-size": &size, "total-records": &rows, "total-data-files": &files}
		for name, total := range totals {
			n, err := strconv.ParseInt(summary(*current, name), 10, 64)
			if err != nil || n < 0 { // other writers may omit the totals
				return memoryShares
			}
			*total = n
		}
	}

	for _, h := range added {
		size += h.Bytes
		rows += h.Rows
	}
	return min(memoryShares, 1+max(0, size/bytesPerShare, rows/rowsPerShare, files/filesPerShare))
}
