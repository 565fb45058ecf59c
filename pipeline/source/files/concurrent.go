package files

import (
	"cmp"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/sources/sourcefiles"
)

const (
	concurrentReads     = 16
	concurrentSFTPReads = 32  // each takes several round trips
	pendingResults      = 256 // that inOrder keeps in memory
)

// inOrder calls read concurrently, and use with each result in the order of the files. The two never
// overlap. It returns the error that a plain loop would.
func inOrder[R any](s *fileSource, files []file, read func(file) (R, error), use func(i int, result R) error) error {
	for used := 0; used < len(files); {
		batch := s.nextBatch(files[used:])
		results, errs := readAll(batch, s.readers(), read)

		failure := cmp.Or(errs...)
		if failure != nil && len(batch) > 1 && s.store.StopOverlap(batch[0].Path, failure) {
			continue
		}

		for i, result := range results {
			if errs[i] != nil {
				return errs[i]
			}
			if err := use(used, result); err != nil {
				return err
			}
			used++
		}
	}
	return nil
}

// nextBatch returns the first files that may be read together, and at least one.
func (s *fileSource) nextBatch(files []file) []file {
	n := 0
	for n < min(len(files), pendingResults) && s.store.MayOverlap(files[n].Path) {
		n++
	}
	return files[:max(n, 1)]
}

// readers returns how many files one caller reads at once.
func (s *fileSource) readers() int {
	switch path := s.plan.Source.Path; {
	case !plan.IsShared(path): // there is no latency to hide, and each reader has buffers
		return min(concurrentReads, runtime.GOMAXPROCS(0))
	case !sourcefiles.MayWithdraw(path):
		return concurrentReads
	case s.converted != nil: // each reader copies a whole workbook
		return 1
	case s.exporting.Load(): // together, the subtasks open no more files than planning did
		return max(1, concurrentSFTPReads/max(1, s.plan.Subtasks))
	}
	return concurrentSFTPReads
}

// readAll calls read for each file in several goroutines. It starts no call after one has failed.
func readAll[R any](files []file, readers int, read func(file) (R, error)) ([]R, []error) {
	results, errs := make([]R, len(files)), make([]error, len(files))
	end := int64(len(files))

	var next atomic.Int64
	var reading sync.WaitGroup
	for range min(readers, len(files)) {
		reading.Go(func() {
			for i := next.Add(1) - 1; i < end; i = next.Add(1) - 1 {
				results[i], errs[i] = read(files[i])
				if errs[i] != nil {
					next.Store(end)
				}
			}
		})
	}
	reading.Wait()
	return results, errs
}
