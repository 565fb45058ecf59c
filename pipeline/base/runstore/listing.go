package runstore

import (
	"slices"
	"sync"
)

// A dozen checks of a new run each ask for the job's runs, and in an object store every answer takes
// several round trips. Those checks hold no lock, so another process can begin a run just after any of
// them, and one answer is as good as many. What decides is read again when the run begins.

// sharedListing is the names of one job's runs, while they are shared.
type sharedListing struct {
	mu      sync.Mutex
	job     string // "" if nothing is shared
	isRead  bool
	names   []string
	partial bool
}

// ShareListing makes state in an object store list a job's runs only once, until stop is called or this
// store tries to lock or add a run. The journals of incomplete runs are still read each time.
func (store *Store) ShareListing(job string) (stop func()) {
	if store.SharedState() {
		store.listing.share(job)
	}
	return store.listing.stop
}

func (l *sharedListing) share(job string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.job != job {
		l.job = job
		l.isRead = false
	}
}

func (l *sharedListing) stop() { l.share("") }

// names is runindex.Index.Names for a job.
func (store *Store) names(job string) (names []string, partial bool, err error) {
	l := &store.listing
	l.mu.Lock()
	if l.job == "" || l.job != job {
		l.mu.Unlock()
		return store.index(job).Names()
	}
	defer l.mu.Unlock()

	if !l.isRead {
		l.names, l.partial, err = store.index(job).Names()
		l.isRead = err == nil
	}
	return slices.Clone(l.names), l.partial, err
}
