package inbox

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/names/glob"
	"github.com/clinkctl/clinkctl/pipeline/sources/sourcefiles"
	"github.com/clinkctl/clinkctl/runstate"
)

// Restore moves archived versions of files back to the source, unless it has a file of that name. If the archive
// has other deliveries under those names that isNeeded accepts, it moves nothing, and returns their paths.
func (in *Inbox) Restore(ctx context.Context, files []runstate.SourceFile, isNeeded func(name string, modified time.Time) bool) (others []string, _ error) {
	defer stall.Wait(ctx, "move files from", in.src.ArchiveTo)()

	archived, err := in.list(ctx, glob.Below(in.src.ArchiveTo))
	if err != nil {
		return nil, err
	}
	deliveries := map[string][]string{}
	for _, name := range archived {
		first := sourcefiles.FirstMovedPath(name)
		deliveries[first] = append(deliveries[first], name)
	}

	moves := movesOf(files)
	in.each(ctx, moves, func(m *move) error { return in.locate(ctx, m) })
	for _, m := range moves {
		if m.err != nil || m.from.Path == "" {
			continue
		}
		found, err := in.otherDeliveries(ctx, m, deliveries[sourcefiles.FirstMovedPath(m.from.Path)], isNeeded)
		if err != nil {
			return nil, err
		}
		others = append(others, found...)
	}
	if len(others) > 0 {
		return others, nil
	}

	in.each(ctx, moves, func(m *move) error {
		if _, err := in.store.Stat(ctx, m.to); m.from.Path == "" || !errors.Is(err, fs.ErrNotExist) {
			return ignoreMissing(err)
		}
		return in.mover.Move(ctx, m.from, m.to)
	})
	for _, m := range moves {
		if m.err != nil {
			return nil, fmt.Errorf("move %s back from the archive: %w", m.to, m.err)
		}
	}
	return nil, nil
}

// locate sets the paths of a move back to the source. The move gets no origin if the archive lacks its file.
func (in *Inbox) locate(ctx context.Context, m *move) error {
	m.to = sourcefiles.Stored(m.file.Path)
	archived, err := in.store.FindArchived(ctx, in.src, objectOf(m.file))
	if archived != "" {
		m.from, err = in.store.Stat(ctx, archived)
	}
	return err
}

// otherDeliveries returns the needed files among names that such a move does not bring back.
func (in *Inbox) otherDeliveries(ctx context.Context, m *move, names []string, isNeeded func(string, time.Time) bool) (others []string, _ error) {
	_, err := in.store.Stat(ctx, m.to)
	isBlocked := err == nil // by a newer delivery

	for _, name := range names {
		o, err := in.store.Stat(ctx, name)
		if err != nil {
			return nil, err
		}
		if !isNeeded(m.file.Path, o.ModTime) {
			continue
		}

		isRestored := name == m.from.Path && !isBlocked
		if name != m.from.Path && o.Size == m.from.Size {
			isRestored, err = in.areEqual(ctx, o, m.from)
		}
		if err != nil {
			return nil, err
		}
		if !isRestored {
			others = append(others, name)
		}
	}
	return others, nil
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
