package blob

import (
	"context"
	"errors"
	"fmt"

	"github.com/clinkctl/clinkctl/stage"
)

var _ stage.Mover = (*Source)(nil)

// Move implements stage.Mover. It checks the copy before it deletes the original.
func (s *Source) Move(ctx context.Context, from stage.Object, to string) error {
	bucket, key, err := s.Locate(ctx, from.Path)
	if err != nil {
		return err
	}
	_, target, err := s.Locate(ctx, to)
	if err != nil {
		return err
	}

	err = bucket.Copy(ctx, Object{Key: key, Size: from.Size, Version: Version(from.Version)}, target)
	if err != nil {
		return asChanged(err)
	}

	copied, err := bucket.Stat(ctx, target)
	if err != nil {
		return err
	}
	if copied.Size != from.Size {
		return fmt.Errorf("%s has %d bytes, expected %d", to, copied.Size, from.Size)
	}
	return s.Remove(ctx, from)
}

// Create implements stage.Mover.
func (s *Source) Create(ctx context.Context, url string, data []byte) error {
	bucket, key, err := s.Locate(ctx, url)
	if err != nil {
		return err
	}
	return bucket.Put(ctx, key, Absent, data, nil)
}

// Remove implements stage.Mover. It compares the version first, because some servers ignore a delete's condition.
func (s *Source) Remove(ctx context.Context, f stage.Object) error {
	bucket, key, err := s.Locate(ctx, f.Path)
	if err != nil {
		return err
	}

	now, err := bucket.Stat(ctx, key)
	if err != nil {
		return err
	}
	if now.Version != Version(f.Version) {
		return stage.ErrChanged
	}
	return asChanged(bucket.Delete(ctx, key, now.Version))
}

// Copies implements stage.Mover.
func (*Source) Copies() bool { return true }

func asChanged(err error) error {
	if errors.Is(err, ErrPrecondition) {
		return stage.ErrChanged
	}
	return err
}
