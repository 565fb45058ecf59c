// Package runindex lets a job with a long history find its relevant runs without listing them all.
//
//	<job>/index/versions/000000042          the working set: every incomplete run and a few ended ones
//	<job>/index/latest                      a hint at the last version's number
//	<job>/index/exports/ab/<digest>-<run>   empty; a run that left the working set, by its export
//
// Versions are created exclusively and never change, so creating the next one is a
// compare-and-swap. A run's directory is created first, then the run is added, and only then is its
// journal written. Thus a listing made after reading a version contains every run that will not
// add itself to a later one, and can replace that version if it is empty, torn or stale.
//
// The index is derived from the journals and may be deleted while the job is idle.
//
// A job gets one at about 32 runs or tables. A committed run leaves the working set only after it
// is recorded under exports, by its key or source fingerprint. A damaged version, or an outside
// change to a local job directory, causes full listings until the next new run. gc deletes the old
// versions of a local index. resume RUN and status --all still read every journal, and forget and
// gc do so through package objectcache.
package runindex

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// Threshold is the size of a job's directory above which it gets an index.
const Threshold = 32

const (
	indexDir = "index"
	format   = 1
)

// Index is the index of one job.
type Index struct {
	FS    vfs.FS
	Dir   string // the job's directory
	Width int    // maximum concurrent requests
	Eager bool   // the job's journals are large, so it gets an index whatever their number
}

// Optional interfaces of state in an object store.
type (
	rangeLister interface {
		ListAfter(dir, after string) ([]string, error)
	}
	replacer interface {
		Replace(name string, data []byte) error
	}
)

// version is stored as its CRC-32 in hexadecimal, a space and JSON. Stamp and Newest reveal runs
// that were not added, such as those of a release without the index.
type version struct {
	Format int      `json:"format"`
	Names  []string `json:"names"`
	Stamp  string   `json:"stamp"`
	Newest string   `json:"newest"` // the greatest run ID so far

	number int // 0 if the job has no index
}

func (x Index) path(names ...string) string { return path.Join(x.Dir, indexDir, path.Join(names...)) }

func (x Index) versionPath(n int) string { return x.path("versions", fmt.Sprintf("%09d", n)) }

func checksum(text []byte) string { return fmt.Sprintf("%08x", crc32.ChecksumIEEE(text)) }

// Stamp returns a value that changes with the entries of a local job directory, or "" if unknown.
func (x Index) Stamp() string {
	info, err := x.FS.Stat(x.Dir)
	if err != nil {
		return ""
	}
	return fmt.Sprintf("%d.%09d %d", info.ModTime.Unix(), info.ModTime.Nanosecond(), info.Links)
}

// Names returns the working set, as names in the job's directory. Without a usable index it returns
// the whole directory, and partial is false. It writes nothing.
func (x Index) Names() (names []string, partial bool, err error) {
	v, partial, err := x.load(x.Stamp())
	return v.Names, partial, err
}

// load returns the last version with its names brought up to date. They come from a full listing
// unless the version has one of the stamps.
func (x Index) load(stamps ...string) (v version, partial bool, err error) {
	hint, _ := vfs.ReadFile(x.FS, x.path("latest")) // without it, the versions are listed
	if v, err = x.lastFrom(string(hint)); err != nil {
		return v, false, err
	}
	if v.number == 0 {
		if v.Names, err = x.list(x.Dir); err != nil || !slices.Contains(v.Names, indexDir) {
			return v, false, err
		}
		if v, err = x.lastListed(); err != nil {
			return v, false, err
		}
	}
	if v.Format != format || v.Stamp == "" || !slices.Contains(stamps, v.Stamp) {
		v.Names, err = x.list(x.Dir)
		return v, false, err
	}
	if store, ok := x.FS.(rangeLister); ok {
		var later []string
		later, err = store.ListAfter(x.Dir, v.Newest)
		v.Names = union(v.Names, later...)
	}
	return v, true, err
}

func (x Index) lastListed() (version, error) {
	names, err := x.list(x.path("versions"))
	for _, name := range slices.Backward(names) {
		if v, err := x.lastFrom(name); err != nil || v.number > 0 {
			return v, err
		}
	}
	return version{}, err
}

// lastFrom reads versions from a number on and returns the last. An invalid one has only its number.
func (x Index) lastFrom(number string) (v version, err error) {
	for n, _ := strconv.Atoi(number); n > 0; n++ {
		data, err := vfs.ReadFile(x.FS, x.versionPath(n))
		if errors.Is(err, fs.ErrNotExist) {
			break
		}
		if err != nil {
			return v, err
		}
		v = version{number: n}
		if sum, text, _ := strings.Cut(string(data), " "); sum != checksum([]byte(text)) || json.Unmarshal([]byte(text), &v) != nil {
			v = version{number: n}
		}
	}
	return v, nil
}

// Add durably puts a run in the working set, if the job has or needs an index. The run's directory
// must already appear in listings, and before is the Stamp from before it was created. prune returns
// the names that stay in the set, after passing the others to Record; it may be called repeatedly.
func (x Index) Add(run runstate.Token, before string, prune func(names []string) ([]string, error)) error {
	for {
		stamp := x.Stamp()
		v, _, err := x.load(before, stamp)
		if err != nil || v.number == 0 && len(v.Names) <= Threshold && !x.Eager {
			return err
		}
		if v.number == 0 {
			if err := x.enable(); err != nil {
				return err
			}
			continue
		}
		for _, name := range union(v.Names, string(run)) {
			if _, err := runstate.ParseToken(name); err == nil {
				v.Newest = max(v.Newest, name)
			}
		}
		kept, err := prune(v.Names)
		if err != nil {
			return err
		}
		err = x.write(version{Format: format, Names: union(kept, string(run)), Stamp: stamp, Newest: v.Newest, number: v.number + 1})
		if !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
}

// enable creates an empty first version, which obliges every later run to add itself.
func (x Index) enable() error {
	if _, err := vfs.MkdirAll(x.FS, x.path("versions")); err != nil {
		return err
	}
	return ignoreExist(x.write(version{number: 1}))
}

// write creates a version; fs.ErrExist if another process was first.
func (x Index) write(v version) error {
	text, err := json.Marshal(v)
	if err != nil {
		return err
	}
	if err := x.create(x.versionPath(v.number), fmt.Appendf(nil, "%s %s", checksum(text), text), true); err != nil {
		return err
	}
	if err := x.FS.SyncDir(x.path("versions")); err != nil {
		return err
	}
	// A stale, torn or missing hint only costs time.
	name, hint := x.path("latest"), []byte(strconv.Itoa(v.number))
	if store, ok := x.FS.(replacer); ok {
		_ = store.Replace(name, hint)
	} else {
		_ = x.FS.Remove(name)
		_ = x.create(name, hint, false)
	}
	return nil
}

// create writes a new file. A failed write leaves it in place, because versions must have no gaps.
func (x Index) create(name string, data []byte, sync bool) error {
	f, err := x.FS.Create(name)
	if err != nil {
		return err
	}
	if _, err = f.Write(data); err == nil && sync {
		err = f.Sync()
	}
	if errors.Is(err, vfs.ErrFenced) {
		err = fs.ErrExist
	}
	return errors.Join(err, f.Close())
}

// shard returns the directory and name prefix of an export's entries.
func (x Index) shard(export string) (dir, prefix string) {
	sum := sha256.Sum256([]byte(export))
	return x.path("exports", fmt.Sprintf("%x", sum[:1])), fmt.Sprintf("%x-", sum[:12])
}

// Record durably notes which export each run belongs to. It is idempotent.
func (x Index) Record(exports map[runstate.Token]string) error {
	shards := map[string][]string{}
	for run, export := range exports {
		dir, prefix := x.shard(export)
		shards[dir] = append(shards[dir], prefix+string(run))
	}
	var writing errgroup.Group
	writing.SetLimit(x.Width)
	for dir, names := range shards {
		writing.Go(func() error {
			_, objects := x.FS.(replacer) // which have no directories, and exist only once synced
			if !objects {
				if _, err := vfs.MkdirAll(x.FS, dir); err != nil {
					return err
				}
			}
			for _, name := range names {
				if err := ignoreExist(x.create(path.Join(dir, name), nil, objects)); err != nil {
					return err
				}
			}
			return x.FS.SyncDir(dir)
		})
	}
	return writing.Wait()
}

// Forget undoes Record for a run whose journal has been removed.
func (x Index) Forget(run runstate.Token, export string) error {
	dir, prefix := x.shard(export)
	if err := x.FS.Remove(path.Join(dir, prefix+string(run))); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// With returns names and the recorded runs of an export. Call it after Names, so that a run that
// leaves the working set in between is not missed.
func (x Index) With(names []string, export string) ([]string, error) {
	dir, prefix := x.shard(export)
	entries, err := x.list(dir)
	var runs []string
	for _, entry := range entries {
		if run, ok := strings.CutPrefix(entry, prefix); ok {
			runs = append(runs, run)
		}
	}
	return union(names, runs...), err
}

func (x Index) list(dir string) ([]string, error) {
	names, err := x.FS.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return names, err
}

func union(names []string, more ...string) []string {
	names = slices.Concat(names, more)
	slices.Sort(names)
	return slices.Compact(names)
}

func ignoreExist(err error) error {
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	return err
}
