package sourcefiles

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Hash writes a file's listed version to w, and returns its digest.
func Hash(ctx context.Context, w io.Writer, store stage.Store, f runstate.SourceFile) (string, error) {
	hash := runstate.NewHasher()
	r, err := store.Open(ctx, f.Path, f.Version, 0)
	if err == nil {
		_, err = io.CopyN(io.MultiWriter(hash, w), stall.From(ctx).Reader(r), f.Bytes)
		err = errors.Join(err, r.Close())
	}
	if err != nil {
		return "", fmt.Errorf("source %s: %w", f.Path, err)
	}
	return hash.Digest(), nil
}
