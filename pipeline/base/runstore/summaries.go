package runstore

import (
	"path"
	"slices"

	"github.com/clinkctl/clinkctl/runstate"
)

// RunIDs lists a job's run directories, oldest first, without reading them.
func (store *Store) RunIDs(job string) (runs []runstate.Token, _ error) {
	if store.FS == nil {
		return nil, nil
	}
	names, err := store.List(path.Join(store.Dir, job))
	for _, name := range names {
		if run, err := runstate.ParseToken(name); err == nil {
			runs = append(runs, run)
		}
	}
	return runs, err
}

// Summaries is Runs for reports. It returns RecentRuns and the runs from an ID on, which may be "".
// An ended run may lack its manifests, its position's files, and all but the times of its first and
// last records.
func (store *Store) Summaries(job string, since runstate.Token) ([]Entry, error) {
	names, err := store.List(path.Join(store.Dir, job))
	if err != nil {
		return nil, err
	}
	if since != "" {
		recent, err := store.RecentRuns(job)
		if err != nil {
			return nil, err
		}
		first, _ := slices.BinarySearch(names, string(since))
		names = names[first:]
		for _, r := range recent {
			names = append(names, string(r.Run))
		}
		slices.Sort(names)
	}
	return store.readEach(job, slices.Compact(names), store.summary), nil
}

// LatestSummaries returns Summaries that include a job's last n finished exports.
func (store *Store) LatestSummaries(job string, n int) ([]Entry, error) {
	ids, err := store.RunIDs(job)
	if err != nil {
		return nil, err
	}
	for count := 2 * n; count < len(ids); count *= 4 {
		since := ids[len(ids)-count]
		runs, err := store.Summaries(job, since)
		finished := 0
		for _, r := range runs {
			if !r.Open() && r.Export() >= since && r.View.State.Final() {
				finished++
			}
		}
		if finished >= n || err != nil {
			return runs, err
		}
	}
	return store.Summaries(job, "")
}

// summaryKey is the key of a summary in Store.Ended.
type summaryKey string

func (store *Store) summary(job string, run runstate.Token) Entry {
	r := Entry{Run: run, Job: job, Dir: path.Join(store.Dir, job, string(run))}
	for _, key := range []any{r.Dir, summaryKey(r.Dir)} {
		if ended, ok := store.Ended.Load(key); ok {
			return ended.(Entry)
		}
	}
	r.View, r.Err = runstate.Read(store.FS, r.Dir)
	if r.Open() {
		return r
	}
	s := r.View.State
	s.Fixed, s.Manifests = nil, nil
	if s.Begun.Position != nil {
		s.Begun.Position.Files = nil
	}
	r.View = &runstate.View{State: s, Size: r.View.Size, Records: []runstate.Record{{At: r.View.Records[0].At}, {At: r.LastRecord()}}}
	store.Ended.Store(summaryKey(r.Dir), r)
	return r
}
