package runstore

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/table/access"
	"github.com/clinkctl/clinkctl/pipeline/base/outline"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// A command must find the incomplete runs of other jobs at its destinations, without reading every job.
// Each such run therefore has an empty file for each of its destinations:
//
//	<state>/.interrupted/to/<digest of the destination>.<run>.<job>
//
// Their directory is not synced. If one is lost, its run is only overlooked, and never published for it.

func (store *Store) destinationsDir() string { return path.Join(store.Dir, interruptedDir, "to") }

// destinationDigests identifies a plan's destinations as they were typed.
func destinationDigests(p plan.Plan) (digests []string) {
	for _, s := range p.RowSinks() {
		if s.Under == "" {
			typed := access.WithoutUser(cmp.Or(s.Template, s.To))
			digests = append(digests, fmt.Sprintf("%.8x", sha256.Sum256([]byte(typed))))
		}
	}
	return digests
}

func (store *Store) destinationFiles(p plan.Plan, b *runstate.Begun) (names []string) {
	for _, digest := range destinationDigests(p) {
		names = append(names, path.Join(store.destinationsDir(), digest+"."+string(b.Run)+"."+b.Job))
	}
	return names
}

// noteDestinations creates the files of a run that is about to begin.
func (store *Store) noteDestinations(b *runstate.Begun) error {
	p, _ := outline.Plan(b) // locking the run reports an unreadable plan
	for _, name := range store.destinationFiles(p, b) {
		err := vfs.WriteNew(store.FS, name, nil)
		if errors.Is(err, fs.ErrNotExist) {
			if _, err = vfs.MkdirAll(store.FS, store.destinationsDir()); err == nil {
				err = vfs.WriteNew(store.FS, name, nil)
			}
		}
		if err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	return nil
}

// ForgetDestinations removes the files of a run that has ended.
func (store *Store) ForgetDestinations(ctx context.Context, p plan.Plan, b *runstate.Begun) {
	for _, name := range store.destinationFiles(p, b) {
		_ = removeFile(context.WithoutCancel(ctx), store.FS, name) // a leftover is skipped
	}
}

// OpenAt returns the readable, incomplete runs of other jobs that share a destination with a plan.
func (store *Store) OpenAt(p plan.Plan) (runs []Entry, _ error) {
	names, err := store.List(store.destinationsDir())
	digests := destinationDigests(p)

	for _, name := range names {
		digest, rest, _ := strings.Cut(name, ".")
		run, job, _ := strings.Cut(rest, ".")
		isListed := slices.ContainsFunc(runs, func(r Entry) bool { return r.Run == runstate.Token(run) })
		if job == p.Name || isListed || !slices.Contains(digests, digest) {
			continue
		}
		if r := store.Entry(job, runstate.Token(run)); r.Err == nil && r.Open() {
			runs = append(runs, r)
		}
	}
	return runs, err
}
