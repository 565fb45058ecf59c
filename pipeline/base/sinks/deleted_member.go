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
	d := deletedMember{id, committed, "the directory was deleted or replaced, or its volume is not mounted"}
	sink := &features.Sink{Sink: &d, Directory: &d} // an overwrite deletes through the Directory
	if s.Records != nil {
		d.detail = "the table was dropped, renamed or recreated"
		sink.Droppable = &d
	}
	return sink
}

// deletedMember is an empty directory that takes no files.
type deletedMember struct {
	id        runstate.SinkID
	committed func() bool
	detail    string
}

func (deletedMember) Dropped() bool { return true }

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

func (deletedMember) RemoveHidden(context.Context, string) error { return nil }

func (deletedMember) Create(context.Context, runstate.Artifact) (stage.ByteWriter, error) {
	return nil, stage.ErrElsewhere
}

func (deletedMember) Probe(context.Context, runstate.Token) error { return stage.ErrElsewhere }

func (deletedMember) Visible(context.Context, runstate.Token, string) ([]string, error) {
	return nil, nil
}

func (deletedMember) Sweep(context.Context, runstate.Token, []runstate.Handle) error { return nil }

func (deletedMember) Found(context.Context) ([]stage.Found, error) { return nil, nil }

func (deletedMember) Marks(context.Context) ([]string, error) { return nil, nil }

func (deletedMember) Walk(context.Context, string, func(stage.Entry)) error { return nil }

func (deletedMember) Subdirectories(context.Context, string, string) ([]string, error) {
	return nil, nil
}

func (deletedMember) Wide() int { return 1 }

func (deletedMember) Close() error { return nil }
