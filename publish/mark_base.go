package publish

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/clinkctl/clinkctl/internal/names/slotname"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// The journal in a mark may refer to a runstate.Base. That is a note beside the mark, written before it,
// so the destination alone is still enough to finish the run and to continue from it.

// basesBeside returns the reader of the bases of the mark with the given name.
func basesBeside(ctx context.Context, at stage.Notes, mark string) runstate.BaseReader {
	return func(id runstate.BaseID) ([]byte, error) {
		return at.Note(ctx, slotname.BaseNote(mark, id))
	}
}

// putBase makes sure that a sink has the base, which may be nil, of the mark with the given name.
func putBase(ctx context.Context, at stage.Notes, mark string, base *runstate.Base) error {
	if base == nil {
		return nil
	}

	bases := basesBeside(ctx, at, mark)
	if _, err := bases.Load(base.ID); runstate.LostBase(err) == "" {
		return err
	}

	name := slotname.BaseNote(mark, base.ID)
	err := at.PutNote(ctx, name, base.Stored)
	if errors.Is(err, fs.ErrExist) {
		_, err = bases.Load(base.ID)
	}
	if runstate.LostBase(err) != "" {
		return &BadMarkError{mark, err}
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	return nil
}

// RestoreBase stores a base of the key's marks again, if it has been deleted.
func (k Key) RestoreBase(ctx context.Context, base *runstate.Base) error {
	q := k.own()
	return putBase(ctx, q.home, q.name(0), base)
}
