package runstore

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"path"
	"strings"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// Three facts about an incomplete run are kept beside its journal:
//
//	<state>/.interrupted/runs/<run>.<job>   SIGINT has stopped it; the file is empty
//	<state>/<job>/<run>/left.json           a command that did not describe it has left it
//	<state>/<job>/<run>/bad-row             a bad row has stopped it; the file is empty
//
// The first is not in the job's directory, because a corrected command may be another job.
const (
	interruptedDir = ".interrupted"
	leftFile       = "left.json"
	badRowFile     = "bad-row"
)

func (store *Store) interruptsDir() string { return path.Join(store.Dir, interruptedDir, "runs") }

func (store *Store) interruptFile(b *runstate.Begun) string {
	return path.Join(store.interruptsDir(), string(b.Run)+"."+b.Job)
}

// NoteInterrupt records that SIGINT has stopped a run.
func (store *Store) NoteInterrupt(b *runstate.Begun) error {
	if _, err := vfs.MkdirAll(store.FS, store.interruptsDir()); err != nil {
		return err
	}
	return store.create(store.interruptFile(b), nil)
}

// WasInterrupted reports whether SIGINT has stopped the last process that worked on a run. If that
// cannot be read, it reports true, which publishes less.
func (store *Store) WasInterrupted(b *runstate.Begun) bool {
	_, err := store.FS.Stat(store.interruptFile(b))
	return !errors.Is(err, fs.ErrNotExist)
}

// Interrupted returns the readable, incomplete runs of all jobs for which WasInterrupted holds.
func (store *Store) Interrupted() (runs []Entry, _ error) {
	names, err := store.List(store.interruptsDir())
	for _, name := range names {
		run, job, _ := strings.Cut(name, ".")
		if r := store.Entry(job, runstate.Token(run)); r.Err == nil && r.Open() {
			runs = append(runs, r)
		}
	}
	return runs, err
}

// ForgetInterrupt undoes NoteInterrupt, if it can.
func (store *Store) ForgetInterrupt(ctx context.Context, b *runstate.Begun) {
	store.discard(ctx, store.interruptFile(b))
}

// Left is the content of a leftFile.
type Left struct {
	Differences []string `json:"differences"` // the settings in which the command differed
}

func (store *Store) leftFile(b *runstate.Begun) string {
	return path.Join(store.Dir, b.Job, string(b.Run), leftFile)
}

// Leave durably records that a command has left a locked run, unless one has done so before.
func (store *Store) Leave(b *runstate.Begun, left Left) error {
	data, err := json.Marshal(left)
	if err != nil {
		return err
	}
	return store.create(store.leftFile(b), append(data, '\n'))
}

// Left returns why a command has left a run, or nil if none has, or if the run is being aborted.
func (store *Store) Left(s *runstate.State) (*Left, error) {
	if s.Ended != nil || s.Decision == runstate.Abort {
		return nil, nil
	}

	data, err := vfs.ReadFile(store.FS, store.leftFile(s.Begun))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	var left Left
	if json.Unmarshal(data, &left) != nil || len(left.Differences) == 0 { // a crash has torn the file
		left.Differences = []string{"settings"}
	}
	return &left, nil
}

// ForgetLeft undoes Leave, if it can.
func (store *Store) ForgetLeft(ctx context.Context, b *runstate.Begun) {
	store.discard(ctx, store.leftFile(b))
}

func (store *Store) badRowFile(b *runstate.Begun) string {
	return path.Join(store.Dir, b.Job, string(b.Run), badRowFile)
}

// NoteBadRow records that a bad row has stopped a locked run, which keeps its checkpoints.
func (store *Store) NoteBadRow(b *runstate.Begun) error {
	return store.create(store.badRowFile(b), nil)
}

// HadBadRow reports whether a bad row has ever stopped a run. It reports false if that cannot be read.
func (store *Store) HadBadRow(b *runstate.Begun) bool {
	_, err := store.FS.Stat(store.badRowFile(b))
	return err == nil
}

// create durably creates a file unless it exists.
func (store *Store) create(name string, data []byte) error {
	if err := vfs.WriteNew(store.FS, name, data); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return store.FS.SyncDir(path.Dir(name))
}

// discard removes a file if it exists. One that stays only makes later commands more careful, so a
// failure is merely logged.
func (store *Store) discard(ctx context.Context, name string) {
	_, err := store.FS.Stat(name)
	if err == nil {
		err = removeFile(context.WithoutCancel(ctx), store.FS, name)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		store.Log.Debug("could not remove a note about a run", "file", name, "error", err)
	}
}
