// Package attempts records what journals do not tell monitoring: attempts that failed, with or
// without a run, findings, and retries that found their key committed from another state. No export
// depends on these records.
//
// They are immutable files in <state>/<job>/monitoring/attempts/, which released versions ignore:
//
//	<time>-<series>-<key>   the last failure of a key, or of the exports without one
//	<time>-<series>-ok      a success since the failures of other keys
//	committed-<run>         the newest export that a retry found and the state has no journal of
//	<time>-<series>.stale-<key>     the open findings of a key, or of the job as a whole
//	<time>-<series>.accepted-<key>  those that abandon has accepted
//	job-...                 copies of failures, successes and findings; see jobPrefix
//
// A series is one set of variable values. Series and key are digests and the time is in nanoseconds,
// so one listing tells a run what to write and delete. It is empty for a healthy job.
package attempts

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/clinkctl/clinkctl/internal/clockskew"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/runstore"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

const (
	// maxRecords limits each set of a job's records to about one page of an object store's listing.
	maxRecords      = 900
	succeeded       = "ok"
	committedPrefix = "committed-"
)

// Log is the record of attempts in a state.
type Log struct{ Store *runstore.Store }

// entry is the name of a failure or of a later success.
type entry struct {
	time        int64
	series, key string
}

func (e entry) name() string { return fmt.Sprintf("%019d-%s-%s", e.time, e.series, e.key) }

func digest(v any) string {
	text, _ := json.Marshal(v) // strings and maps of them cannot fail
	return fmt.Sprintf("%.8x", sha256.Sum256(text))
}

// directory is a listing of one job's records.
type directory struct {
	fsys      vfs.FS
	path      string
	prefix    string   // of the names in the file system
	entries   []entry  // oldest first
	committed []string // names, oldest first
	losses    []string // names
}

// list returns the records of a name, and those of each job that has it.
func (l Log) list(job string) (ofName, ofJobs *directory, _ error) {
	ofName = &directory{fsys: l.Store.FS, path: path.Join(l.Store.Dir, job, "monitoring", "attempts")}
	ofJobs = &directory{fsys: l.Store.FS, path: ofName.path, prefix: jobPrefix}
	names, err := l.Store.List(ofName.path)
	for _, name := range names {
		d := ofName
		if rest, ok := strings.CutPrefix(name, jobPrefix); ok {
			d, name = ofJobs, rest
		}
		if strings.HasPrefix(name, committedPrefix) {
			d.committed = append(d.committed, name)
		} else if strings.HasPrefix(name, lossesPrefix) {
			d.losses = append(d.losses, name)
		} else if parts := strings.Split(name, "-"); len(parts) == 3 {
			if at, err := strconv.ParseInt(parts[0], 10, 64); err == nil {
				d.entries = append(d.entries, entry{at, parts[1], parts[2]})
			}
		}
	}
	return ofName, ofJobs, err
}

// update applies a change to both sets of a job's records.
func (l Log) update(job string, change func(*directory) error) error {
	ofName, ofJobs, err := l.list(job)
	if err != nil {
		return err
	}
	return errors.Join(change(ofName), change(ofJobs))
}

// latest returns the last entry of each series.
func (d *directory) latest() map[string]entry {
	last := map[string]entry{}
	for _, e := range d.entries {
		last[e.series] = e
	}
	return last
}

// add records a failure, or a success if failed is nil, and deletes what that makes obsolete.
func (d *directory) add(e entry, failed *Attempt) error {
	if n := len(d.entries); n > 0 { // the order must survive clocks that differ
		e.time = max(e.time, d.entries[n-1].time+1)
	}
	keyless := digest("")
	obsolete := func(o entry) bool {
		if o.series != e.series {
			return false
		}
		clearedBySuccess := o.key == succeeded || o.key == keyless
		return o.key == e.key || (failed == nil && clearedBySuccess)
	}
	remaining := slices.ContainsFunc(d.entries, func(o entry) bool { return o.series == e.series && !obsolete(o) })
	var err error
	switch {
	case failed != nil:
		err = d.write(e.name(), failed)
	case remaining && d.latest()[e.series].key == succeeded:
		obsolete = func(o entry) bool { return o.series == e.series && o.key == e.key }
	case remaining:
		err = d.write(entry{e.time, e.series, succeeded}.name(), nil)
	}
	if err != nil {
		return err
	}
	excess := len(slices.DeleteFunc(slices.Clone(d.entries), obsolete)) + 1 - maxRecords
	for i, o := range d.entries {
		evicted := failed != nil && i < excess
		if obsolete(o) || evicted {
			err = errors.Join(err, d.remove(o.name()))
		}
	}
	return err
}

// addCommitted records an export unless it or a newer one is recorded.
func (d *directory) addCommitted(a *Attempt) error {
	name := committedPrefix + string(a.ID)
	for _, old := range d.committed {
		began := runstate.Token(strings.TrimPrefix(old, committedPrefix)).Began()
		newer := old > name && !clockskew.InFuture(began, a.Ended)
		if old == name || newer {
			return nil
		}
	}
	err := d.write(name, a)
	for _, old := range d.committed {
		if err == nil {
			err = d.remove(old)
		}
	}
	return err
}

func (d *directory) write(name string, a *Attempt) error {
	text, err := json.Marshal(a)
	if err != nil {
		return err
	}
	if _, err := vfs.MkdirAll(d.fsys, d.path); err != nil {
		return err
	}
	if err := vfs.WriteNew(d.fsys, path.Join(d.path, d.prefix+name), text); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return d.fsys.SyncDir(d.path)
}

// read returns nil for a record that is gone, or that is or was being written.
func (d *directory) read(name string) (*Attempt, error) {
	text, err := vfs.ReadFile(d.fsys, path.Join(d.path, d.prefix+name))
	var a Attempt
	if err != nil || json.Unmarshal(text, &a) != nil {
		return nil, outcome.IgnoreAbsent(err)
	}
	if _, err := runstate.ParseToken(string(a.ID)); err != nil {
		return nil, nil
	}
	return &a, nil
}

// objectStore is a state whose files Remove cannot delete.
type objectStore interface {
	Delete(ctx context.Context, name string) error
	Replace(name string, data []byte) error
}

func (d *directory) remove(name string) error {
	name = path.Join(d.path, d.prefix+name)
	store, ok := d.fsys.(objectStore)
	if !ok {
		return outcome.IgnoreAbsent(d.fsys.Remove(name))
	}
	if store.Delete(context.Background(), name) == nil {
		return nil
	}
	return store.Replace(name, nil)
}
