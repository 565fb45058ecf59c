package blob

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"strings"
	"sync/atomic"
	"time"

	"github.com/clinkctl/clinkctl/stage"
)

const (
	// StagingPrefix starts the names of staging objects.
	StagingPrefix = stage.Hidden + "/staged/"

	concurrentCommits = 16
	// maxConcurrentCommits is for large runs. A new bucket of Cloud Storage takes about 1,000 writes a second.
	maxConcurrentCommits = 64
	lateCommit           = 10 * time.Second // how long a dead process's request may still take effect
)

// sink is an open destination.
type sink struct {
	*directory
	*Destination
	place       stage.Place
	backend, id string

	sequential bool
	renewed    atomic.Bool // renewID has been called
}

var _ interface {
	stage.Collector
	stage.Conditional
	stage.Limited
	stage.MarkLister
	stage.Recognizer
	stage.Restager
	stage.Reviewer
	stage.Directory
	stage.Versioned
	stage.Warner
} = (*sink)(nil)

func newSink(d *directory, at stage.Place, backend string, sequential bool) *sink {
	history := &History{URL: d.at.String(), Backend: backend, ID: at.ID, Get: d.Cached(d.Get), Create: d.Create, List: d.List, Stat: d.Stat, IsUnused: d.IsUnused,
		Open: func(ctx context.Context, name string, version Version) (io.ReadCloser, error) {
			return readVersion(ctx, d.bucket, d.at.Key(name), version, 0, -1)
		}}
	destination := &Destination{Dir: d.Directory, History: history}
	return &sink{directory: d, Destination: destination, place: at, backend: backend, sequential: sequential}
}

func (s *sink) open(ctx context.Context, create bool) (err error) {
	s.id, err = s.History.OpenID(ctx, s.env.Random, s.place, create)
	if errors.Is(err, ErrNoBucket) && !create {
		return &Error{fs.ErrNotExist, err.Error()}
	}
	return err
}

func (s *sink) Close() error { return errors.Join(s.Destination.Close(), s.release()) }

func (s *sink) Identity() string    { return s.place.DirectoryIdentity(s.backend, s.id) }
func (s *sink) Late() time.Duration { return lateCommit }
func (s *sink) Wide() int           { return concurrentCommits }
func (s *sink) Widest() int         { return maxConcurrentCommits }

func (s *sink) Limits(ctx context.Context) (stage.Limits, error) {
	return query(ctx, s.Destination, nil, func() (stage.Limits, error) {
		l, err := s.bucket.Limits(ctx, s.at, s.env.Now())
		if holds := s.settings.Holds; holds != 0 && (l.Hold == 0 || holds < l.Hold) {
			l.Hold, l.HoldBy = holds, "the holds option"
		}
		return l, err
	})
}

func (s *sink) PutNote(ctx context.Context, name string, data []byte) error {
	return s.do(ctx, stage.CheckNote(name), func() error { return s.directory.Create(ctx, name, data) })
}

func (s *sink) Marks(ctx context.Context) ([]string, error) { return s.MarksWithPrefix(ctx, "") }

func (s *sink) MarksWithPrefix(ctx context.Context, prefix string) ([]string, error) {
	return query(ctx, s.Destination, nil, func() ([]string, error) {
		names, err := s.entries(ctx, stage.Hidden+"/", strings.TrimPrefix(prefix, stage.Hidden+"/"), "")
		return stage.Marks(names), err
	})
}

func (s *sink) Manifests(ctx context.Context) ([]string, error) {
	return query(ctx, s.Destination, nil, func() ([]string, error) {
		return Manifests(ctx, s.Dir, s.place, s.id, "_") // skips the data files
	})
}

func (s *sink) RemoveHidden(ctx context.Context, name string) error {
	return s.do(ctx, stage.CheckHidden(name), func() error { return s.delete(ctx, s.at.Key(name), Any) })
}
