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
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

const (
	// maxRecords limits each set of a job's records to about one page of an object store's listing.
	maxRecords = 900

	// succeeded takes the place of the key in the name of a success.
	succeeded = "ok"

	// committedPrefix starts the name of an export that a retry has found already committed.
	committedPrefix = "committed-"
)

// Log is the record of attempts in a state.
type Log struct{ Store *runstore.Store }

// entry is the parsed file name of a failure, a later success or a record of findings.
type entry struct {
	time        int64  // in nanoseconds since the Unix epoch
	series, key string // digests of the job's variable values and of the idempotency key
}

func (e entry) name() string { return fmt.Sprintf("%019d-%s-%s", e.time, e.series, e.key) }

// digest returns a short hash of the JSON form of v, which can be part of a file name.
func digest(v any) string {
	text, _ := json.Marshal(v) // strings and maps of them cannot fail
	return fmt.Sprintf("%.8x", sha256.Sum256(text))
}

// directory is a listing of one of the two sets of a job's records; see Log.list. Writing and
// removing records does not update the listing.
type directory struct {
	fsys      vfs.FS
	path      string
	prefix    string   // "" or jobPrefix; the names below omit it
	entries   []entry  // oldest first
	committed []string // the names with committedPrefix, oldest first
	losses    []string // the names with lossesPrefix

	pending, heartbeats []string // the names with pendingPrefix and heartbeatPrefix
}

// list returns the two sets of records that are kept under a job name. ofName treats all jobs with
// that name as one. ofJobs has copies, in a separate series for each job. Files with unknown names
// are ignored.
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
		} else if strings.HasPrefix(name, pendingPrefix) {
			d.pending = append(d.pending, name)
		} else if strings.HasPrefix(name, heartbeatPrefix) {
			d.heartbeats = append(d.heartbeats, name)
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

// add records a failure or findings, or a success if failed is nil. It then deletes the records
// that have become obsolete.
func (d *directory) add(e entry, failed *Attempt) error {
	// The new entry must sort last, even if another host's clock is ahead of this one.
	if n := len(d.entries); n > 0 {
		e.time = max(e.time, d.entries[n-1].time+1)
	}

	// A record replaces the earlier records of its key. A success also replaces the previous
	// success, and a failure without a key.
	keyless := digest("")
	obsolete := func(o entry) bool {
		if o.series != e.series {
			return false
		}
		clearedBySuccess := o.key == succeeded || o.key == keyless
		return o.key == e.key || (failed == nil && clearedBySuccess)
	}

	// A success needs a record only if failures of other keys remain, to show that none of them is
	// the latest attempt.
	remaining := slices.ContainsFunc(d.entries, func(o entry) bool { return o.series == e.series && !obsolete(o) })
	var err error
	switch {
	case failed != nil:
		err = d.write(e.name(), failed)
	case remaining && d.latest()[e.series].key == succeeded:
		// The series already ends with a success. Keep it, and delete only this key's failure.
		obsolete = func(o entry) bool { return o.series == e.series && o.key == e.key }
	case remaining:
		err = d.write(entry{e.time, e.series, succeeded}.name(), nil)
	}
	if err != nil {
		return err
	}

	// A new failure also evicts the oldest records beyond maxRecords.
	excess := len(slices.DeleteFunc(slices.Clone(d.entries), obsolete)) + 1 - maxRecords
	for i, o := range d.entries {
		evicted := failed != nil && i < excess
		if obsolete(o) || evicted {
			err = errors.Join(err, d.remove(o.name()))
		}
	}
	return err
}

// addCommitted records an export that a retry has found committed, in place of the older such
// records. It does nothing if this export or a newer one is already recorded.
func (d *directory) addCommitted(a *Attempt) error {
	name := committedPrefix + string(a.ID)
	for _, old := range d.committed {
		// Run IDs sort by time. An ID from the future comes from a wrong clock, and does not count.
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

// write creates a record durably. a is nil for a success. An existing file is left as it is.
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

// read returns the record with the given name. It returns nil without an error if the file is gone
// or holds no valid record, as when it is still being written or its writer has crashed.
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

// remove deletes a record. A run must not need permission to delete from the state, so if an object
// store fails to delete the file, remove empties it, and read then ignores it.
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
