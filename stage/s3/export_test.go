//go:build integration

package s3

import (
	"context"

	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/blob"
)

// CopyInParts copies an object of a source to a key of its bucket, as a move of a large one does.
func CopyInParts(ctx context.Context, store stage.Store, from stage.Object, to string) error {
	bucket, key, err := store.(*blob.Source).Locate(ctx, from.Path)
	if err != nil {
		return err
	}
	return bucket.(sourceObjects).copy(ctx, blob.Object{Key: key, Size: from.Size, Version: blob.Version(from.Version)}, to, minPart)
}
