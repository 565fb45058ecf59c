package postgres

import (
	"context"
	"errors"

	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// ReplaceNote implements features.NoteReplacer. It replaces a metadata record if its content equals
// the argument old, and does nothing otherwise. A job that also upserts into another table needs
// this to retract its commit record.
func (s *sink) ReplaceNote(ctx context.Context, name string, old, new []byte) error {
	err := store{s}.Swap(ctx, upsert.Swap{Name: name, Old: old, New: new})
	if errors.Is(err, upsert.ErrConflict) {
		return nil
	}
	return err
}
