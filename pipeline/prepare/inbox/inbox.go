// Package inbox moves source files to the directories archive_to and failed_to.
//
// Which files are exported follows only from the commit records, so a move needs no journal: a file that
// a killed command has left behind is recognized and moved by the next one. Whatever goes wrong here
// is a finding, because the export itself stands.
package inbox

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/process"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/sources/sourcefiles"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// remoteMoves is how many files of a server are moved at once.
const remoteMoves = 8

// Inbox is a source of files whose store is open.
type Inbox struct {
	env   *process.Env
	src   plan.Source
	store *sourcefiles.Archives
	mover stage.Mover
	taken sync.Map // the paths that this process has chosen for files
}

// Open opens the store of a plan whose {run} and {date} are expanded. The caller closes the result.
func Open(ctx context.Context, env *process.Env, p plan.Plan) (*Inbox, error) {
	backend, err := env.Catalog.Backend(p.Source.Path)
	if err != nil {
		return nil, err
	}
	store, err := backend.Store(ctx, p.Source.Place())
	if err != nil {
		return nil, err
	}

	mover, ok := store.(stage.Mover)
	if !ok {
		return nil, stage.Refuse(fmt.Errorf("the %s backend cannot move files", backend.Name))
	}
	return &Inbox{env: env, src: p.Source, store: &sourcefiles.Archives{Store: store, TempDir: p.TempDir()}, mover: mover}, nil
}

// Close releases the store. in may be nil.
func (in *Inbox) Close() {
	if in == nil {
		return
	}
	if closer, ok := in.store.Store.(io.Closer); ok {
		_ = closer.Close() // every change has been acknowledged
	}
}

// move is the moving of one stored file.
type move struct {
	file runstate.SourceFile // as it was read; for a zip archive, one of its entries

	from   stage.Object
	to     string
	copied bool // an interrupted move has left the file under both paths
	err    error
}

// movesOf returns one move for each stored file.
func movesOf(files []runstate.SourceFile) (moves []*move) {
	seen := map[string]bool{}
	for _, f := range files {
		if stored := sourcefiles.Stored(f.Path); !seen[stored] {
			seen[stored] = true
			moves = append(moves, &move{file: f})
		}
	}
	return moves
}

// each takes the next step of the moves that have not failed.
func (in *Inbox) each(ctx context.Context, moves []*move, step func(*move) error) {
	var group errgroup.Group
	group.SetLimit(1)
	if plan.IsShared(in.src.Path) {
		group.SetLimit(remoteMoves)
	}

	for _, m := range moves {
		if m.err == nil {
			group.Go(func() error {
				m.err = step(m)
				stall.From(ctx).Advance()
				return nil
			})
		}
	}
	_ = group.Wait() // each move has its own error
}

// errGone ends the move of a file that another process has moved or deleted.
var errGone = errors.New("the file is gone")

// choosePath checks that a file is as it was read, and finds a free path for it in dir.
func (in *Inbox) choosePath(ctx context.Context, m *move, dir string) (err error) {
	m.from, err = in.store.Stat(ctx, sourcefiles.Stored(m.file.Path))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return errGone
	case err != nil:
		return err
	case !isVersion(m.from, m.file):
		return stage.ErrChanged
	}

	for n := 0; ; n++ {
		m.to = sourcefiles.MovedPath(in.src, dir, m.from.Path, m.from.ModTime, n)
		if m.to == "" {
			return errors.New("it is outside the source's directory, which has only a link to it")
		}
		if _, isTaken := in.taken.LoadOrStore(m.to, true); isTaken {
			continue
		}

		there, err := in.store.Stat(ctx, m.to)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err == nil && there.Size == m.from.Size && !there.ModTime.Before(m.from.ModTime) {
			m.copied, err = in.areEqual(ctx, m.from, there)
		}
		if err != nil || m.copied {
			return err
		}
	}
}

// isVersion reports whether a stored file has the metadata with which it, or its entry, was read.
func isVersion(o stage.Object, f runstate.SourceFile) bool {
	sameSize := o.Size == f.Bytes || sourcefiles.IsEntry(f.Path)
	sameInode := f.Change == 0 || o.Change.UnixNano() == f.Change
	return sameSize && sameInode && o.ModTime.Equal(f.ModTime) && o.Version == f.Version
}

// finish carries out a move whose path is chosen.
func (in *Inbox) finish(ctx context.Context, m *move) (err error) {
	if m.copied {
		err = in.mover.Remove(ctx, m.from)
	} else {
		err = in.mover.Move(ctx, m.from, m.to)
	}
	if err == nil {
		return nil
	}

	if _, now := in.store.Stat(ctx, m.from.Path); errors.Is(now, fs.ErrNotExist) {
		return errGone
	}
	return err
}

func (in *Inbox) areEqual(ctx context.Context, a, b stage.Object) (bool, error) {
	digest, err := in.hash(ctx, a, a.Size)
	if err != nil {
		return false, err
	}
	other, err := in.hash(ctx, b, b.Size)
	return digest == other, err
}

// hash returns the digest of the first bytes of a file.
func (in *Inbox) hash(ctx context.Context, o stage.Object, bytes int64) (string, error) {
	return sourcefiles.Hash(ctx, io.Discard, in.store, runstate.SourceFile{Path: o.Path, Bytes: bytes, Version: o.Version})
}

// list returns the files that match a pattern, which may be none.
func (in *Inbox) list(ctx context.Context, pattern string) ([]string, error) {
	names, err := in.store.List(ctx, pattern)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return names, err
}

// remove deletes a file if it exists.
func (in *Inbox) remove(ctx context.Context, name string) error {
	o, err := in.store.Stat(ctx, name)
	if err == nil {
		err = in.mover.Remove(ctx, o)
	}
	return ignoreMissing(err)
}

// reportUnmoved returns a finding if moves have failed. A file that has changed is left for the next run.
func reportUnmoved(moves []*move, dir string) []health.Finding {
	failed := slices.DeleteFunc(slices.Clone(moves), func(m *move) bool {
		return m.err == nil || m.err == errGone || errors.Is(m.err, stage.ErrChanged)
	})
	if len(failed) == 0 {
		return nil
	}
	return []health.Finding{Unmoved(sourcefiles.Stored(failed[0].file.Path), len(failed), dir, failed[0].err)}
}

// Unmoved returns the finding for files that cannot be moved to dir, given the first of them.
func Unmoved(name string, count int, dir string, err error) health.Finding {
	return health.Finding{
		Kind:   health.UnmovedFile,
		File:   name,
		Count:  int64(count),
		Cause:  "it cannot be moved to " + dir + likeOthers(count),
		Remedy: fmt.Sprintf("The error was: %v. Correct that, and the next run moves it", err),
	}
}

// likeOthers ends the cause of a finding that names the first of some files.
func likeOthers(count int) string {
	if count < 2 {
		return ""
	}
	return ", like " + outcome.Count(int64(count-1), "other file", "other files")
}
