package inbox

import (
	"context"
	"errors"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/pipeline/sources/sourcefiles"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Archived is the result of Archive.
type Archived struct {
	Moved    int      // the number of stored files
	Changed  []string // those that stay, because they have changed since they were read
	Findings []health.Finding
}

// Archive moves exported files to archive_to, and checks those that were moved there recently. A zip
// archive is moved whole, so all of its entries must be exported.
func (in *Inbox) Archive(ctx context.Context, files []runstate.SourceFile) (a Archived) {
	dir := in.src.ArchiveTo
	defer stall.Wait(ctx, "move files to", dir)()

	moves := movesOf(files)
	in.each(ctx, moves, func(m *move) error { return in.choosePath(ctx, m, dir) })

	var err error
	if !in.mover.Copies() {
		a.Findings, err = in.watch(ctx, moves)
	}
	in.each(ctx, moves, func(m *move) error {
		if err != nil {
			return err
		}
		return in.finish(ctx, m)
	})

	for _, m := range moves {
		if m.err == nil {
			a.Moved++
		} else if errors.Is(m.err, stage.ErrChanged) {
			a.Changed = append(a.Changed, m.file.Path)
		}
	}

	a.Findings = append(a.Findings, reportUnmoved(moves, dir)...)
	if err != nil && len(moves) == 0 {
		a.Findings = append(a.Findings, unchecked(dir, err))
	}
	return a
}

// IsArchived reports whether archive_to has a version of a source file.
func (in *Inbox) IsArchived(ctx context.Context, f runstate.SourceFile) (bool, error) {
	name, err := in.store.FindArchived(ctx, in.src, objectOf(f))
	return name != "", err
}

// Continues reports whether a file is an exported one that has grown in place, and not a new delivery.
// digest is that of the first bytes of the exported version.
func (in *Inbox) Continues(ctx context.Context, f, exported runstate.SourceFile, bytes int64, digest string) (bool, error) {
	if f.Bytes <= exported.Bytes || digest == "" {
		return false, nil
	}
	if isArchived, err := in.IsArchived(ctx, exported); isArchived || err != nil {
		return false, err
	}

	start, err := in.hash(ctx, objectOf(f), bytes)
	return start == digest, err
}

func objectOf(f runstate.SourceFile) stage.Object {
	return stage.Object{Path: f.Path, Size: f.Bytes, ModTime: f.ModTime, Version: f.Version}
}

func unchecked(dir string, err error) health.Finding {
	return health.Finding{Kind: health.Unverified, File: dir, Count: 1, Cause: "the directory cannot be checked", Remedy: "The error was: " + err.Error()}
}

// Repeats reports whether a file is known to have the content of an exported version without a digest: it
// is that version, or equals its archived copy.
func (in *Inbox) Repeats(ctx context.Context, f, exported runstate.SourceFile) (bool, error) {
	if f.ModTime.Equal(exported.ModTime) && f.Change == exported.Change && f.Version == exported.Version {
		return true, nil
	}

	stored, err := in.store.FindArchived(ctx, in.src, objectOf(exported))
	if stored == "" || err != nil {
		return false, err
	}
	archived := stage.Object{Path: stored + f.Path[len(sourcefiles.Stored(f.Path)):], Size: f.Bytes}
	return in.areEqual(ctx, objectOf(f), archived)
}
