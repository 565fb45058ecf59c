package spool

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"sync"

	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// shared keeps spool files in a file backend, where every host can read them. Each is published
// there as an artifact:
//
//	<digest of the sink's identity>/sub<N>-<run>-<ckpt>.a<attempt>.spool
//
// A Dir is never closed, so each modification opens its own connection. Those calls take no
// context; the backend's request timeouts bound them.
type shared struct {
	url, sink string // the staging location, and the digest of the sink's identity
	backend   *stage.Backend

	mu       sync.Mutex  // guards store
	store    stage.Store // reads the files; opened on first use
	verified sync.Map    // maps a path to the fileVersion that had the journaled digest
}

// fileVersion identifies the content of a verified file. The file is verified again if any field
// changes.
type fileVersion struct {
	digest, version string
	size, modified  int64
}

// artifact returns the artifact under which a handle's spool file is stored. Its extension includes
// the attempt, so that the files of different attempts have different names.
func artifact(h runstate.Handle) runstate.Artifact {
	a, _ := runstate.ParseName(h.Name) // an invalid name gives a path that no file has
	a.Attempt = h.Attempt
	a.Ext = fmt.Sprintf("a%d.spool", h.Attempt)
	return a
}

func (s *shared) dir() string { return s.url + "/" + s.sink }

func (s *shared) path(h runstate.Handle) string { return s.dir() + "/" + artifact(h).Name() }

// unsupported returns the error for a staging location whose backend cannot hold spool files.
func (s *shared) unsupported() error {
	return stage.Refuse(fmt.Errorf("%s cannot hold spool files; set `staging` to a directory in an object store or HDFS", s.url))
}

// place describes the sink's spool directory as a destination of the file backend.
func (s *shared) place() (stage.Place, error) {
	if s.backend == nil || s.backend.Store == nil || s.backend.Expand == nil {
		return stage.Place{}, s.unsupported()
	}
	return s.backend.Expand(s.dir(), nil, 0)
}

// connect opens the spool directory for modifications, and the caller must close the result. create
// says whether to set up a directory that does not exist yet.
func (s *shared) connect(create bool) (stage.Directory, error) {
	at, err := s.place()
	if err != nil {
		return nil, err
	}
	opened, err := s.backend.Open(context.Background(), at, create)
	if err != nil {
		return nil, err
	}

	sink, ok := opened.(stage.Directory)
	if !ok {
		return nil, errors.Join(s.unsupported(), opened.Close())
	}
	return sink, nil
}

// openStore returns the store through which files are read. It opens the store once, or again after
// a failure.
func (s *shared) openStore(ctx context.Context) (stage.Store, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.store != nil {
		return s.store, nil
	}

	at, err := s.place()
	if err != nil {
		return nil, err
	}
	store, err := s.backend.Store(ctx, at)
	if err == nil {
		s.store = store
	}
	return store, err
}

// verify returns ErrLost unless a handle's file exists and has the digest that the journal
// recorded. It returns the store and the version from which to read the verified content. It
// downloads each version only once.
func (s *shared) verify(ctx context.Context, h runstate.Handle) (_ stage.Store, version string, err error) {
	store, err := s.openStore(ctx)
	if err != nil {
		return nil, "", err
	}

	path := s.path(h)
	object, err := store.Stat(ctx, path)
	if err != nil {
		return nil, "", lostIfAbsent(path, err)
	}

	found := fileVersion{digest: h.Digest, version: object.Version, size: object.Size, modified: object.ModTime.UnixNano()}
	if known, _ := s.verified.Load(path); known == found {
		return store, object.Version, nil
	}

	file, err := store.Open(ctx, path, object.Version, 0)
	if err != nil {
		return nil, "", lostIfAbsent(path, err)
	}
	defer file.Close()

	digest := runstate.NewHasher()
	if _, err := io.Copy(digest, stall.From(ctx).Reader(file)); err != nil {
		return nil, "", lostIfAbsent(path, err)
	}
	if digest.Digest() != h.Digest {
		return nil, "", fmt.Errorf("%w: %s does not match the journaled digest", ErrLost, path)
	}

	s.verified.Store(path, found)
	return store, object.Version, nil
}

// lostIfAbsent wraps an error from reading a file. Only a missing file becomes ErrLost, which asks
// for its rows to be staged again.
func lostIfAbsent(path string, err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: %s does not exist", ErrLost, path)
	}
	return fmt.Errorf("read spool file %s: %w", path, err)
}

// pin verifies a handle's file, and returns the opener of the verified version.
func (s *shared) pin(ctx context.Context, h runstate.Handle) (opener, error) {
	store, version, err := s.verify(ctx, h)
	if err != nil {
		return nil, err
	}

	return func(offset int64) (io.ReadCloser, error) {
		file, err := store.Open(ctx, s.path(h), version, offset)
		if err != nil {
			return nil, lostIfAbsent(s.path(h), err)
		}
		return file, nil
	}, nil
}

// open verifies a handle's file, and opens it at its first record.
func (s *shared) open(ctx context.Context, h runstate.Handle) (*Reader, error) {
	openAt, err := s.pin(ctx, h)
	if err != nil {
		return nil, err
	}

	file, err := openAt(0)
	if err != nil {
		return nil, err
	}
	return newReader(ctx, h, file, bufferFor(h)), nil
}

// remove deletes a handle's file. A missing directory is not an error.
func (s *shared) remove(h runstate.Handle) error {
	sink, err := s.connect(false)
	if err != nil {
		return ignoreAbsent(err)
	}
	return errors.Join(sink.Remove(context.Background(), artifact(h).Name()), sink.Close())
}

// sweep deletes a run's files, except those of the live handles, and then its unfinished uploads.
// It continues after an error.
func (s *shared) sweep(run runstate.Token, live []runstate.Handle) error {
	sink, err := s.connect(false)
	if err != nil {
		return ignoreAbsent(err)
	}

	keep := map[string]bool{}
	for _, h := range live {
		keep[artifact(h).Name()] = true
	}

	ctx := context.Background()
	names, err := sink.Visible(ctx, run, "")
	for _, name := range names {
		if !keep[name] {
			err = errors.Join(err, sink.Remove(ctx, name))
		}
	}
	return errors.Join(err, sink.Sweep(ctx, run, nil), sink.Close())
}

// upload is a spool file on its way to shared staging.
type upload struct {
	dir  *shared
	sink stage.Directory // nil once closed
	file stage.ByteWriter
}

// create starts the upload of a handle's file. The caller must finish or discard it.
func (s *shared) create(h runstate.Handle) (*upload, error) {
	sink, err := s.connect(true)
	if err != nil {
		return nil, err
	}

	file, err := sink.Create(context.Background(), artifact(h))
	if err != nil {
		return nil, errors.Join(err, sink.Close())
	}
	return &upload{dir: s, sink: sink, file: file}, nil
}

// finish completes the upload, publishes the file under its final name, and closes the connection.
// After an error, the caller must still call discard.
func (u *upload) finish(h runstate.Handle) error {
	ctx := context.Background()
	staged, err := u.file.Prepare(ctx, h.Rows, h.Digest)
	if err != nil {
		return err
	}

	if err = u.sink.Publish(ctx, staged); err != nil {
		// Another process that rebuilds the artifact may have stored an identical copy.
		if _, _, lost := u.dir.verify(ctx, h); lost == nil {
			err = nil
		}
	}
	return errors.Join(err, u.close())
}

// discard aborts the upload. If the connection is already closed, the file may have been published,
// so discard deletes it instead.
func (u *upload) discard(h runstate.Handle) error {
	if u.sink == nil {
		return u.dir.remove(h)
	}
	return errors.Join(u.file.Discard(context.Background()), u.close())
}

// close closes the upload's connection. It must be called at most once.
func (u *upload) close() error {
	sink := u.sink
	u.sink = nil
	return sink.Close()
}
