package runstore

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/pipeline/base/streams"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// Begin creates a run's directory, lock and journal. The caller holds the job lock and found no
// match among runs. Shared state has no job lock, so there begin first claims the key and returns
// *runstate.ClaimedError if another process won.
// It calls bind with the journal's first line before it creates the run's directory.
func (store *Store) Begin(b runstate.Begun, exportDigest string, runs []Entry, bind func(line []byte) error) (*Locked, error) {
	line, err := runstate.FirstLine(b, store.options())
	if err != nil {
		return nil, err
	}
	if err := runstate.SaveBase(store.FS, path.Join(store.Dir, b.Job), b.Base); err != nil {
		return nil, err
	}
	if err := store.claim(b, claimName(b, exportDigest), line, runs); err != nil {
		return nil, err
	}
	if err := bind(line); err != nil {
		return nil, err
	}
	dir := path.Join(store.Dir, b.Job, string(b.Run))
	stamp := store.index(b.Job).Stamp()
	if err := store.FS.Mkdir(dir); err != nil {
		return nil, err
	}
	if err := store.FS.SyncDir(path.Dir(dir)); err != nil {
		return nil, err
	}
	lock, err := runstate.TakeLock(store.FS, dir)
	if errors.Is(err, vfs.ErrLocked) { // another process found the claim and took the run
		return nil, &runstate.ClaimedError{Line: line}
	}
	if err != nil {
		return nil, err
	}
	if err := errors.Join(store.register(&b, stamp), store.noteDestinations(&b)); err != nil {
		return nil, errors.Join(err, lock.Release(), runstate.Unmake(store.FS, dir))
	}
	journal, err := runstate.Import(store.FS, dir, line, store.options())
	if errors.Is(err, vfs.ErrFenced) {
		return nil, errors.Join(&runstate.ClaimedError{Line: line}, lock.Release())
	}
	if err != nil {
		return nil, errors.Join(err, lock.Release(), runstate.Unmake(store.FS, dir))
	}
	// The request still holds these, and they are large if the source has many files.
	if decoded := journal.State().Begun; bytes.Equal(decoded.Source, b.Source) && slices.Equal(decoded.Splits, b.Splits) {
		decoded.Source, decoded.Splits = b.Source, b.Splits
	}
	streams.ShareMemory(journal.State().Begun, &b)
	if len(runs) > 0 {
		streams.ShareMemory(journal.State().Begun, runs[len(runs)-1].Begun())
	}

	l, err := store.withPlan(dir, lock, journal)
	if err != nil {
		return nil, errors.Join(err, lock.Release())
	}
	return l, nil
}

// claim reserves a run's key in shared state, skipping claims of ended, left or quarantined runs.
func (store *Store) claim(b runstate.Begun, name string, line []byte, runs []Entry) error {
	home, ok := store.FS.(runstate.Claimer)
	if !ok || b.Continues() { // links compete for their slot instead
		return nil
	}
	err := home.Claim(path.Join(store.Dir, b.Job, "keys", name), line, func(theirs []byte) (bool, error) {
		s, err := runstate.ParseLinesWith("the claim of a key", theirs, nil)
		if err != nil {
			return false, err
		}
		sharesSink := slices.ContainsFunc(b.OwnSinks(), func(ours runstate.SinkID) bool {
			return !ours.Rejects && slices.ContainsFunc(s.Begun.Sinks, func(id runstate.SinkID) bool { return id.To == ours.To })
		})
		if b.Key != "" && !sharesSink { // a key belongs to its destinations
			return true, nil
		}
		ended := slices.ContainsFunc(runs, func(r Entry) bool { return r.Run == s.Begun.Run && !r.Open() })
		if ended {
			return true, nil
		}

		if left, err := store.Left(s); left != nil || err != nil {
			return err == nil, err
		}

		asides, err := store.Asides(b.Job)
		if err != nil {
			return false, err
		}
		if slices.ContainsFunc(asides, func(a Aside) bool { return a.Run == s.Begun.Run }) {
			return true, nil
		}
		return store.pruned(b.Job, s.Begun.Run)
	})
	if claimed, ok := errors.AsType[*runstate.ClaimedError](err); ok {
		return cmp.Or(store.Complete(b.Job, claimed.Line), err)
	}
	return err
}

// claimName hashes what identifies an export.
func claimName(b runstate.Begun, exportDigest string) string {
	text := fmt.Sprintf("%q %d", b.Key, b.Again)
	if b.Position != nil {
		text = fmt.Sprintf("%q %d %d", b.Sequence, b.Again, b.Slot)
	} else if b.Key == "" {
		text = fmt.Sprintf("%s %s %d", exportDigest, b.Fingerprint, b.Again)
	}
	_, hex, _ := strings.Cut(runstate.DigestOf([]byte(text)), ":")
	return hex
}

// Complete creates the journal of a claimed run, in case its process died before doing so. It
// also puts the run in the working set, where the next request finds it.
func (store *Store) Complete(job string, line []byte) error {
	s, err := runstate.ParseLinesWith("the claim of a key", line, nil)
	if err != nil {
		return err
	}
	dir := path.Join(store.Dir, job, string(s.Begun.Run))
	if _, err := runstate.Read(store.FS, dir); !errors.Is(err, runstate.ErrNoRun) {
		return store.register(s.Begun, "") // a damaged journal is reported when the run is resumed
	}
	// A directory of objects is listed only once it has one, and the run may not have a lease yet.
	if err := vfs.WriteNew(store.FS, path.Join(dir, "claimed"), nil); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if err := errors.Join(store.register(s.Begun, ""), store.noteDestinations(s.Begun)); err != nil {
		return err
	}
	journal, err := runstate.Import(store.FS, dir, line, store.options())
	if errors.Is(err, vfs.ErrFenced) { // created meanwhile
		return nil
	}
	if err != nil {
		return err
	}
	return journal.Close()
}
