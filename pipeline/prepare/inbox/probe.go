package inbox

import (
	"context"
	"errors"
	"io/fs"
	"path"

	"github.com/clinkctl/clinkctl/internal/names/glob"
	"github.com/clinkctl/clinkctl/runstate"
)

// TryMove moves a hidden file of its own from the source's directory to dir, and deletes it.
func (in *Inbox) TryMove(ctx context.Context, dir string) error {
	id, err := runstate.NewToken(in.env.Retry.Now(), in.env.Random)
	if err != nil {
		return err
	}

	source := in.directory(ctx)
	if _, err := in.store.Stat(ctx, source); errors.Is(err, fs.ErrNotExist) && !in.mover.Copies() {
		return err // creating it would hide a missing volume
	}

	name := "/.clinkctl-probe-" + string(id)
	from, to := source+name, dir+name
	if err := in.mover.Create(ctx, from, []byte(id)); err != nil {
		return errors.Join(err, in.remove(ctx, from))
	}

	o, err := in.store.Stat(ctx, from)
	if err == nil {
		err = in.mover.Move(ctx, o, to)
	}
	return errors.Join(err, in.remove(ctx, from), in.remove(ctx, to))
}

// directory returns the one in which the source's files arrive.
func (in *Inbox) directory(ctx context.Context) string {
	pattern := in.src.Path
	if glob.HasWildcard(pattern) {
		return glob.Root(pattern)
	}

	_, err := in.store.Stat(ctx, pattern)
	if err == nil || errors.Is(err, fs.ErrNotExist) && path.Ext(pattern) != "" {
		return pattern[:len(pattern)-len(path.Base(pattern))-1]
	}
	return glob.Root(pattern)
}
