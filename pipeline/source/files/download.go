package files

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/names/glob"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/sources/sourcefiles"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// A source with DownloadTo is read only from its copies. Nothing but Fetch opens a file on its server.

func (s Sources) copies(ctx context.Context, p plan.Plan) (sourcefiles.Copies, error) {
	scheme, _, _ := strings.Cut(p.Source.Path, "://")
	local, err := s.Stores(ctx, stage.Place{To: p.Source.DownloadTo})
	return sourcefiles.Copies{FS: s.FS, Local: local, Dir: p.Source.DownloadTo, Scheme: scheme}, err
}

// LockCopies waits until no other command exports the plan's copies, and keeps others from doing so.
func (s Sources) LockCopies(ctx context.Context, p plan.Plan) (io.Closer, error) {
	return sourcefiles.Copies{FS: s.FS, Dir: p.Source.DownloadTo}.Lock(ctx, sourcefiles.ExportLock)
}

// changeCopies calls change while it holds the lock of the copies.
func (s Sources) changeCopies(ctx context.Context, p plan.Plan, change func(sourcefiles.Copies) error) error {
	defer stall.Wait(ctx, "update the downloads in", p.Source.DownloadTo)()
	copies, err := s.copies(ctx, p)
	if err != nil {
		return err
	}
	lock, err := copies.Lock(ctx, sourcefiles.ChangeLock)
	if err != nil {
		return fmt.Errorf("lock the downloads: %w", err)
	}
	return errors.Join(change(copies), lock.Close())
}

// Fetch copies the server's files to the plan's DownloadTo, one at a time. It reports whether any must
// wait on the server, because an earlier file of that name still has a copy, and the downloads that no run can export.
func (s Sources) Fetch(ctx context.Context, p plan.Plan) (waiting bool, leftovers []health.Finding, _ error) {
	server, err := s.Stores(ctx, p.Source.Place())
	if err != nil {
		return false, nil, err
	}
	if closer, ok := server.(io.Closer); ok {
		defer closer.Close() // it has only read
	}
	err = s.changeCopies(ctx, p, func(copies sourcefiles.Copies) error {
		if err := copies.Recover(); err != nil {
			return err
		}
		names, err := listUnopened(ctx, server, p)
		if err != nil {
			return err
		}
		noteSkipped(ctx, server, p, names)
		for _, name := range names {
			_, err := copies.Stat(ctx, name)
			waiting = waiting || err == nil
			if errors.Is(err, fs.ErrNotExist) {
				err = s.downloadIfReady(ctx, p, server, copies, name)
			}
			if err != nil {
				return fmt.Errorf("download %s: %w", name, err)
			}
		}
		if names, err = listUnopened(glob.WithSearch(ctx, nil), copies, p); err == nil {
			leftovers, err = copies.Leftovers(names)
		}
		return err
	})
	return waiting, leftovers, err
}

// noteSkipped sets Skipped in the glob.Search of ctx to the data files that stay on a server, given those
// that are listed. It opens no archive, because reading a file may remove it there.
func noteSkipped(ctx context.Context, server stage.Store, p plan.Plan, listed []string) {
	search := glob.From(ctx)
	if search == nil {
		return
	}

	if search.Noticed() {
		all, _ := listUnopened(glob.WithSearch(ctx, &glob.Search{Underscores: true}), server, p) // such a directory may be unreadable
		search.Skipped = unlistedData(all, listed, p)
	}
	for _, name := range search.Others {
		if sourcefiles.IsArchive(name) {
			search.Skipped = append(search.Skipped, name)
		}
	}
	search.Others = slices.DeleteFunc(search.Others, sourcefiles.IsArchive)
}

// downloadIfReady leaves a file on the server if it may still be arriving.
func (s Sources) downloadIfReady(ctx context.Context, p plan.Plan, server stage.Store, copies sourcefiles.Copies, name string) error {
	downloader, ok := server.(sourcefiles.Downloader)
	if !ok {
		return errors.ErrUnsupported
	}
	o, err := server.Stat(ctx, name)
	if errors.Is(err, fs.ErrNotExist) { // withdrawn since the listing
		return nil
	}
	if err == nil && o.Size == 0 {
		glob.From(ctx).AddEmpty(name, o.ModTime)
	}
	if err != nil || !s.isReady(p, o) {
		return err
	}
	return copies.Add(ctx, downloader, o)
}

func (s Sources) isReady(p plan.Plan, o stage.Object) bool {
	minAge := time.Duration(cmp.Or(p.Incremental, &plan.Incremental{}).MinAge)
	young := minAge > 0 && s.Now().Sub(o.ModTime) < minAge
	return o.Size > 0 && !young
}

// listUnopened is like listPaths, but returns archives instead of their entries.
func listUnopened(ctx context.Context, store stage.Store, p plan.Plan) (names []string, _ error) {
	for _, pattern := range p.Source.Paths() {
		found, below, err := expand(ctx, store, pattern)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		if below != "" {
			var others []string
			found, others = dataFiles(found, p.Source)
			if search := glob.From(ctx); search != nil {
				search.Others = append(search.Others, others...)
			}
		}
		names = append(names, found...)
	}
	return names, nil
}

// Release removes the copies that a committed position has passed. passed returns a file's record, with
// a digest only if its rows were exported. A copy is deleted if such digests cover all of its content,
// and otherwise moved aside with a warning.
func (s Sources) Release(ctx context.Context, p plan.Plan, passed func(runstate.SourceFile) (digest string, ok bool)) (warnings []message.Message, _ error) {
	err := s.changeCopies(ctx, p, func(copies sourcefiles.Copies) error {
		names, err := listUnopened(ctx, copies, p)
		for _, name := range names {
			done, exported := progressOf(ctx, &sourcefiles.Archives{Store: copies}, p, name, passed)
			if exported {
				err = errors.Join(err, copies.Remove(name))
			} else if done {
				kept, failed := copies.Keep(name, s.Now())
				err = errors.Join(err, failed)
				warnings = append(warnings, message.Warnf("not_deleted", "not all of %s was exported, so its copy is kept as %s", name, kept))
			}
		}
		return err
	})
	return warnings, err
}

// progressOf reports whether a position has passed a file or archive, and whether all of it was exported.
// One that cannot be read is neither; reading the source reports why.
func progressOf(ctx context.Context, store *sourcefiles.Archives, p plan.Plan, name string, passed func(runstate.SourceFile) (string, bool)) (done, exported bool) {
	entries, skipped, err := openArchives(ctx, store, p, []string{name})
	if err != nil {
		return false, false
	}
	exported = len(skipped) == 0
	for _, entry := range entries {
		o, err := store.Stat(ctx, entry)
		if err == nil && o.Size == 0 { // positions omit empty files
			continue
		}
		committed, ok := passed(describe(o))
		if err != nil || !ok {
			return false, false
		}
		digest, err := hashFile(ctx, store, describe(o))
		exported = exported && err == nil && digest == committed
	}
	return ctx.Err() == nil, exported
}
