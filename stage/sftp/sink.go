package sftp

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/namenode"
)

// sink is an open destination.
type sink struct {
	session
	place   stage.Place
	dir     *namenode.Sink  // the destination's files
	records stage.Directory // the same directory, unless metadata_to is set

	*probeResult
	releaseProbe func() error

	recordsAt      stage.Place
	recordsBackend stage.Backend // set only with metadata_to

	gate      stage.Gate
	delivered sync.Map // artifacts that the server has confirmed to this sink, by name
	contents  sync.Map // see content
}

var _ interface {
	stage.Directory
	stage.Prober
	stage.Limited
	stage.Warner
	stage.Conditional
} = (*sink)(nil)

// unowned is a client that its user does not close.
type unowned struct{ *client }

func (unowned) Close() error { return nil }

// newSink returns a sink without records.
func (c connector) newSink(ctx context.Context, at stage.Place) (*sink, error) {
	borrowed, err := c.borrowForSink(ctx, at)
	if err != nil {
		return nil, err
	}

	s := &sink{session: borrowed, place: at, recordsAt: at}
	s.probeResult, s.releaseProbe, err = c.probes.Get(at, borrowed.at.account(), newProbeResult)
	if err != nil {
		return nil, errors.Join(err, borrowed.Close())
	}

	s.dir = namenode.OpenBare(namenode.Options{Backend: scheme, At: at.To, Dir: borrowed.at.path,
		Client: unowned{borrowed.client}, Random: c.Random, Sleep: c.Sleep, Retries: tries})
	return s, nil
}

func (c connector) open(ctx context.Context, at stage.Place, create bool) (stage.Sink, error) {
	s, err := c.newSink(ctx, at)
	if err != nil {
		return nil, err
	}
	if s.metadataTo != "" {
		err = c.openElsewhere(ctx, s, create)
	} else {
		err = s.openInPlace(ctx, create)
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	if lister, ok := s.records.(stage.MarkLister); ok {
		return struct {
			*sink
			stage.MarkLister
		}{s, lister}, nil
	}
	return s, nil
}

func (s *sink) openInPlace(ctx context.Context, create bool) error {
	o := s.dir.Options
	o.Passive, o.Cleaned = s.place.Passive, s.place.Cleaned
	opened, err := namenode.Open(ctx, o, create)
	if err == nil {
		s.records = opened.(stage.Directory)
	} else if create && isReply(err) {
		return fmt.Errorf("%v; %s", err, adviceRecords)
	}
	return err
}

const adviceRecords = "check the path. If the server forbids directories, renaming or extra files, keep the commit records elsewhere with the option sftp.metadata_to"

func (s *sink) Identity() string { return s.place.Identity(stage.FolderOf(s.records.Identity())) }

// Wide implements publish.Wide.
func (s *sink) Wide() int { return 8 }

func (s *sink) Close() error {
	err := errors.Join(s.gate.Close(), s.dir.Close())
	if s.records != nil {
		err = errors.Join(err, s.records.Close())
	}
	return errors.Join(err, s.releaseProbe(), s.release())
}

// isRecord reports whether a name is that of a manifest or a hidden note, which the receiver does not need.
func isRecord(name string) bool {
	_, err := runstate.ParseManifestName(name)
	return err == nil || name == stage.Hidden || strings.HasPrefix(name, stage.Hidden+"/")
}

// holder returns the directory that has a name.
func (s *sink) holder(name string) stage.Directory {
	if s.metadataTo == "" || isRecord(name) {
		return s.records
	}
	return s.dir
}

func (s *sink) Note(ctx context.Context, name string) ([]byte, error) {
	return s.holder(name).Note(ctx, name)
}

func (s *sink) PutNote(ctx context.Context, name string, data []byte) error {
	if s.holder(name) == s.records {
		return s.records.PutNote(ctx, name, data)
	}
	leave, err := s.gate.Enter(ctx) // a success marker, which is for the receiver
	if err != nil {
		return err
	}
	defer leave()
	if err := stage.CheckNote(name); err != nil {
		return err
	}
	return s.method().put(ctx, name, data)
}

func (s *sink) path(name string) string { return path.Join(s.at.path, name) }

func (s *sink) Marks(ctx context.Context) ([]string, error) { return s.records.Marks(ctx) }

func (s *sink) Manifests(ctx context.Context) ([]string, error) { return s.records.Manifests(ctx) }

func (s *sink) File(ctx context.Context, name string) (stage.File, error) {
	return s.holder(name).File(ctx, name)
}

func (s *sink) Remove(ctx context.Context, name string) error {
	if err := s.holder(name).Remove(ctx, name); err != nil || isRecord(name) {
		return err
	}
	s.delivered.Delete(name)
	return s.records.Remove(ctx, receiptNote(name))
}

// Walk includes the destination's manifests, even if they are kept elsewhere.
func (s *sink) Walk(ctx context.Context, dir string, visit func(stage.Entry)) error {
	if err := s.holder(dir).Walk(ctx, dir, visit); err != nil || dir != "" || s.metadataTo == "" {
		return err
	}

	return s.records.Walk(ctx, dir, func(e stage.Entry) {
		if _, err := runstate.ParseManifestName(path.Base(e.Name)); err == nil {
			visit(e)
		}
	})
}

func (s *sink) RemoveHidden(ctx context.Context, name string) error {
	return s.records.RemoveHidden(ctx, name)
}

// Subdirectories includes those that the receiver has removed, if their records are elsewhere.
func (s *sink) Subdirectories(ctx context.Context, dir, prefix string) ([]string, error) {
	recorded, err := s.records.Subdirectories(ctx, dir, prefix)
	if err != nil || s.metadataTo == "" {
		return recorded, err
	}
	present, err := s.dir.Subdirectories(ctx, dir, prefix)
	if errors.Is(err, fs.ErrPermission) {
		err = nil
	}
	return slices.Compact(slices.Sorted(slices.Values(append(recorded, present...)))), err
}

// Visible does not list for names that lack the run ID, so listing may be forbidden.
func (s *sink) Visible(ctx context.Context, run runstate.Token, folders string) ([]string, error) {
	if s.singleFile() || s.place.Named {
		return nil, nil
	}
	names, err := s.dir.Visible(ctx, run, folders)
	return slices.DeleteFunc(names, temporary.MatchString), err
}

// temporary matches a namenode.StagedName without a prefix, which would pass for a published file.
var temporary = regexp.MustCompile(`^[^./]+\.a\d+-[0-9a-f]+`)

// singleFile is false for the root of many tables, whose File only gives it an identity.
func (s *sink) singleFile() bool { return s.place.File != "" && s.place.Tables == "" }

// Limits reports when the records expire. Nothing is staged where they are.
func (s *sink) Limits(ctx context.Context) (limits stage.Limits, err error) {
	if limited, ok := s.records.(stage.Limited); ok {
		limits, err = limited.Limits(ctx)
	}
	limits.Hold, limits.HoldBy = 0, ""
	return limits, err
}
