package inbox

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"

	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/pipeline/sources/sourcefiles"
	"github.com/clinkctl/clinkctl/runstate"
)

// Restore moves archived versions of files back to the source, unless it has a file of that name. It returns
// the paths that also had earlier deliveries, which stay in the archive.
func (in *Inbox) Restore(ctx context.Context, files []runstate.SourceFile) (redelivered []string, _ error) {
	defer stall.Wait(ctx, "move files from", in.src.ArchiveTo)()

	moves := movesOf(files)
	in.each(ctx, moves, func(m *move) error {
		m.to = sourcefiles.Stored(m.file.Path)
		if _, err := in.store.Stat(ctx, m.to); !errors.Is(err, fs.ErrNotExist) {
			return err
		}

		archived, err := in.store.FindArchived(ctx, in.src, objectOf(m.file))
		if archived == "" || err != nil {
			return err
		}
		if m.from, err = in.store.Stat(ctx, archived); err != nil {
			return err
		}
		return in.mover.Move(ctx, m.from, m.to)
	})

	for _, m := range moves {
		if m.err != nil {
			return nil, fmt.Errorf("move %s back from the archive: %w", m.to, m.err)
		}
		if m.from.Path != "" && path.Base(m.from.Path) != path.Base(m.to) {
			redelivered = append(redelivered, m.to)
		}
	}
	return redelivered, nil
}
