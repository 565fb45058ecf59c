package splitsink

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// sink implements the features that involve both directories.
type sink struct {
	stage.Directory // of data
	data, records   *features.Sink
	identity        string
}

// join returns the features of data, except for those that concern records.
func join(at stage.Place, data, records *features.Sink) *features.Sink {
	// The identity is the same wherever the records are, so that they can be moved.
	backend, _, _ := strings.Cut(data.Identity(), ":")
	s := &sink{data.Directory, data, records, at.DirectoryIdentity(backend, idOf(records))}
	joined := *data
	joined.Sink = s
	joined.Directory = s
	joined.Prober = s
	joined.Finder = s
	joined.Limited = s
	joined.Warner = s
	joined.MarkLister = records.MarkLister
	joined.NoteLinker = records.NoteLinker
	if !stage.HasID(data) {
		joined.Bytes, joined.Restager = absent(at.To), nil
	}
	return &joined
}

// absent is a data directory without its link. Only a new run creates it again.
type absent string

func (to absent) Create(context.Context, runstate.Artifact) (stage.ByteWriter, error) {
	return nil, fmt.Errorf("%w: %s has no %s", stage.ErrElsewhere, to, stage.IDNote)
}

func (s *sink) Identity() string { return s.identity }

func (s *sink) Close() error { return errors.Join(s.data.Close(), s.records.Close()) }

// holder returns the directory that has a name. A success marker is data.
func (s *sink) holder(name string) *features.Sink {
	if _, err := runstate.ParseManifestName(name); err == nil || strings.HasPrefix(name, stage.Hidden+"/") {
		return s.records
	}
	return s.data
}

func (s *sink) Note(ctx context.Context, name string) ([]byte, error) {
	return s.holder(name).Note(ctx, name)
}

func (s *sink) PutNote(ctx context.Context, name string, data []byte) error {
	return s.holder(name).PutNote(ctx, name, data)
}

// File omits the time of the last change, which cannot be compared between two stores.
func (s *sink) File(ctx context.Context, name string) (stage.File, error) {
	f, err := s.holder(name).Directory.File(ctx, name)
	f.Changed = time.Time{}
	return f, err
}

func (s *sink) Remove(ctx context.Context, name string) error {
	return s.holder(name).Directory.Remove(ctx, name)
}

func (s *sink) Manifests(ctx context.Context) ([]string, error) {
	return s.records.Manifests(ctx)
}

func (s *sink) Marks(ctx context.Context) ([]string, error) { return s.records.Finder.Marks(ctx) }

func (s *sink) Found(ctx context.Context) ([]stage.Found, error) {
	if !stage.HasID(s.data) {
		return nil, nil
	}
	return s.data.Finder.Found(ctx)
}

func (s *sink) Sweep(ctx context.Context, run runstate.Token, live []runstate.Handle) error {
	return errors.Join(s.data.Sweep(ctx, run, live), ofRecords(s.records.Sweep(ctx, run, nil)))
}

func (s *sink) Walk(ctx context.Context, dir string, visit func(stage.Entry)) error {
	return errors.Join(s.data.Directory.Walk(ctx, dir, visit), ofRecords(s.records.Directory.Walk(ctx, dir, visit)))
}

func (s *sink) RemoveHidden(ctx context.Context, name string) error {
	return errors.Join(s.data.Directory.RemoveHidden(ctx, name), ofRecords(s.records.Directory.RemoveHidden(ctx, name)))
}

// Subdirectories includes those of which only the records remain.
func (s *sink) Subdirectories(ctx context.Context, dir, prefix string) ([]string, error) {
	present, err := s.data.Directory.Subdirectories(ctx, dir, prefix)
	if err != nil {
		return nil, err
	}
	recorded, err := s.records.Directory.Subdirectories(ctx, dir, prefix)
	return slices.Compact(slices.Sorted(slices.Values(append(present, recorded...)))), ofRecords(err)
}

func (s *sink) Probe(ctx context.Context, run runstate.Token) error {
	if err := s.records.Prober.Probe(ctx, run); err != nil {
		return ofRecords(err)
	}
	return s.data.Prober.Probe(ctx, run)
}

func (s *sink) Limits(ctx context.Context) (limits stage.Limits, err error) {
	if s.data.Limited != nil {
		limits, err = s.data.Limited.Limits(ctx)
		if err != nil {
			return limits, err
		}
	}
	var records stage.Limits
	if s.records.Limited != nil {
		records, err = s.records.Limited.Limits(ctx)
	}
	return features.JoinLimits(limits, records), ofRecords(err)
}

func (s *sink) Warnings() (all []message.Message) {
	for _, directory := range []*features.Sink{s.data, s.records} {
		if directory.Warner != nil {
			all = append(all, directory.Warner.Warnings()...)
		}
	}
	return all
}
