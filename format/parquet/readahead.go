package parquet

import (
	"cmp"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
)

// Some writers put a whole column chunk into one page. No row of the group is ready until all these
// pages are decompressed, and the workers that encode rows would wait that long.
const (
	minParallelGroup = 1 << 20 // uncompressed bytes of a row group
	maxLoaders       = 4
)

// loadFirstPages reads the first page of every leaf in parallel, at the start of a row group.
// It returns the error of the first leaf that has one.
func (r *tableReader) loadFirstPages() error {
	leaves := slices.Collect(r.eachLeaf)
	loaders := min(maxLoaders, runtime.GOMAXPROCS(0), len(leaves))
	if loaders < 2 || r.file.meta.RowGroups[r.group].TotalByteSize < minParallelGroup {
		return nil
	}
	var (
		next   atomic.Int64
		failed atomic.Bool
		done   sync.WaitGroup
	)
	errs := make([]error, len(leaves))
	for n := range loaders {
		done.Go(func() {
			for !failed.Load() {
				i := int(next.Add(1)) - 1
				if i >= len(leaves) {
					return
				}
				if errs[i] = leaves[i].loadPage(&r.codecs[n]); errs[i] != nil {
					failed.Store(true)
				}
			}
		})
	}
	done.Wait()
	return cmp.Or(errs...)
}

// loadPage begins the leaf's next page with the given decompressors, unless one is in progress.
func (s *stream) loadPage(with *codecs) error {
	if s.at < s.n {
		return nil
	}
	defer func(own *codecs) { s.chunk.codecs = own }(s.chunk.codecs)
	s.chunk.codecs = with
	return guard(func() error {
		if _, err := s.fillWindow(); err != nil {
			return s.damaged(err)
		}
		return s.hold()
	})
}
