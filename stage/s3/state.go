package s3

import (
	"context"
	"fmt"
	"io/fs"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/blob"
)

// state is a prefix as a store of objects that a state is kept in.
type state struct {
	*sink
	blob.Directory
}

var _ runstate.RangeLister = state{}

func (c *connector) openState(ctx context.Context, at stage.Place) (runstate.Objects, error) {
	s, err := c.connect(ctx, at)
	if err != nil {
		return nil, err
	}
	return state{s, s.Dir}, nil
}

// Create makes an object if its key is free.
func (s state) Create(ctx context.Context, name string, data []byte) error {
	token, err := s.token()
	if err != nil {
		return err
	}
	key := s.at.key(name)
	err = s.putObject(ctx, key, token, data, true)
	if isTaken(err) {
		return &fs.PathError{Op: "create", Path: key, Err: fs.ErrExist}
	}
	return wrap(err, "put %s", key)
}

// Replace puts an object.
func (s state) Replace(ctx context.Context, name string, data []byte) error {
	token, err := s.token()
	if err != nil {
		return err
	}
	key := s.at.key(name)
	err = s.putObject(ctx, key, token, data, false)
	if isDenied(err) {
		return fmt.Errorf("overwrite %s: %w: %w", key, fs.ErrPermission, short(err))
	}
	return wrap(err, "put %s", key)
}

// Get reads an object.
func (s state) Get(ctx context.Context, name string) ([]byte, error) { return s.get(ctx, name) }
