package sinks

import (
	"context"
	"errors"
	"io/fs"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Deleted reports whether an error from Reopen means that the destination is missing or was replaced.
func Deleted(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, stage.ErrElsewhere)
}

// DeletedMember returns the sink for a member whose table or directory was deleted or replaced although
// its root is intact. Its files are gone, so the run is aborted or has them declared lost, and does not
// block the job's other tables. committed reports whether the run has decided to commit.
func DeletedMember(s plan.Sink, id runstate.SinkID, committed func() bool) *features.Sink {
	if s.Records != nil {
		return features.Of(droppedTable{deletedMember{id, committed, "the table was dropped, renamed or recreated"}})
	}
	return features.Of(deletedMember{id, committed, "the directory was deleted or replaced, or its volume is not mounted"})
}

type deletedMember struct {
	id        runstate.SinkID
	committed func() bool
	detail    string
}

// droppedTable is a deletedMember that is also a stage.Droppable.
type droppedTable struct{ deletedMember }

func (droppedTable) Dropped() bool { return true }

var _ stage.Remover = deletedMember{} // for an overwrite

func (d deletedMember) Identity() string { return d.id.Identity }

func (d deletedMember) Inspect(context.Context, runstate.Handle) (stage.Evidence, error) {
	return stage.Evidence{State: stage.Gone, Detail: d.detail}, nil
}

func (deletedMember) Publish(context.Context, runstate.Handle) error { return stage.ErrElsewhere }

func (deletedMember) Abort(context.Context, runstate.Handle) error { return nil }

// PutNote discards the notes that end a run, but refuses the claim that would let one commit.
func (d deletedMember) PutNote(context.Context, string, []byte) error {
	if !d.committed() {
		return stage.ErrElsewhere
	}
	return nil
}

func (deletedMember) Note(context.Context, string) ([]byte, error) { return nil, fs.ErrNotExist }

func (deletedMember) Manifests(context.Context) ([]string, error) { return nil, nil }

func (deletedMember) File(context.Context, string) (stage.File, error) {
	return stage.File{}, fs.ErrNotExist
}

func (deletedMember) Remove(context.Context, string) error { return nil }

func (deletedMember) Close() error { return nil }
