package namenode

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"

	"github.com/clinkctl/clinkctl/stage"
)

// tmpPrefix begins the names of folders that are there for a moment.
const (
	tmpPrefix   = "tmp-"
	probePrefix = "probe-"
)

// maxNote is the size of the largest note that is read, in bytes.
const maxNote = 1 << 30

// PutNote writes a note as artifacts are written, in a folder of its own, and renames it.
func (s *Sink) PutNote(ctx context.Context, name string, data []byte) error {
	leave, err := s.enter(ctx)
	if err != nil {
		return err
	}
	defer leave()
	if err := stage.CheckNote(name, tmpPrefix, probePrefix); err != nil {
		return err
	}
	if _, ok := s.Client.(smallFiles); ok { // putSmall checks the ID, and only HDFS has encryption zones
		return s.put(ctx, name, data)
	}

	if err := s.check(ctx); err != nil {
		return err
	}
	if err := s.checkPublishable(ctx, "."); err != nil { // a note may precede the probe
		return err
	}
	return s.put(ctx, name, data)
}

// put makes a file of ours, tries again as an artifact's upload does, and never replaces one.
func (s *Sink) put(ctx context.Context, name string, data []byte) error {
	retryable := func(err error) bool {
		return !errors.Is(err, fs.ErrExist) && !errors.Is(err, ErrPermanent) && !errors.Is(err, stage.ErrElsewhere)
	}
	return s.retrying(s.Retries, retryable).Do(ctx, func() error { return s.putOnce(ctx, name, data) })
}

func (s *Sink) putOnce(ctx context.Context, name string, data []byte) error {
	random, err := s.random(folderBytes)
	if err != nil {
		return err
	}

	temp := s.in(path.Join(stage.Hidden, tmpPrefix+path.Base(name)+"-"+random))
	if client, ok := s.Client.(smallFiles); ok {
		return s.putSmall(ctx, client, temp, name, data)
	}
	return s.putThrough(ctx, temp, name, data)
}

// putThrough uploads a note into a new temporary directory, and renames it.
func (s *Sink) putThrough(ctx context.Context, dir, name string, data []byte) (err error) {
	file := path.Join(dir, stagedFile)
	if err := s.Client.Mkdirs(ctx, dir); err != nil {
		return s.explainDenied(err)
	}
	defer func() {
		err = errors.Join(err, s.remove(context.WithoutCancel(ctx), dir, true))
	}()
	up, err := s.Client.Create(ctx, file)
	if errors.Is(err, fs.ErrExist) { // a try that was not answered has made it; the note's own name may be free
		return fmt.Errorf("write %s: the temporary file already exists: %v", name, err)
	}
	if err != nil {
		return err
	}
	if _, err := up.Write(data); err != nil {
		up.GiveUp()
		return err
	}
	if err := up.Finish(ctx); err != nil {
		return err
	}
	there, is, err := s.get(ctx, path.Join(stage.Hidden, path.Base(dir), stagedFile))
	if err == nil && !bytes.Equal(there, data) {
		err = fmt.Errorf("write %s: the stored data differs from the data sent", name)
	}
	if err != nil {
		return err
	}
	return s.renameNote(ctx, file, name, note{is, data})
}

// renameNote gives an uploaded file the name of its note, durably.
func (s *Sink) renameNote(ctx context.Context, file, name string, uploaded note) error {
	err := s.Client.Rename(ctx, file, s.at(ctx, name))
	if err == nil {
		s.fresh.Store(name, uploaded)
		return nil
	}
	final, lookErr := s.Client.Stat(ctx, s.at(ctx, name))
	var renamed bool
	if lookErr == nil {
		renamed, lookErr = s.wasRenamed(ctx, file, uploaded.Info, final)
	}
	switch {
	case renamed:
		return s.barrier(ctx)
	case lookErr == nil:
		return &fs.PathError{Op: "put", Path: s.at(ctx, name), Err: fs.ErrExist}
	}
	return fmt.Errorf("write %s: %w", name, err)
}

// note is a file whose bytes were compared with what was sent, before it got its name.
type note struct {
	Info
	data []byte
}

// unchanged gives the bytes of a note that this sink has just put, if the file under its name is the one that was read then and has
// not been modified since. The server has answered for both, so that they are durable.
func (s *Sink) unchanged(ctx context.Context, name string) ([]byte, bool) {
	was, ok := s.fresh.LoadAndDelete(name)
	if !ok {
		return nil, false
	}
	n := was.(note)
	is, err := s.Client.Stat(ctx, s.at(ctx, name)) // what is wrong is told by the reading that follows
	if errors.Is(err, fs.ErrNotExist) && s.isPOSIX() && path.Dir(name) == "." {
		return n.data, true // a receiver has collected it already
	}
	return n.data, err == nil && is.ID == n.ID && is.Size == n.Size && is.ModTime.Equal(n.ModTime)
}

// Note reads a note, after making it durable.
func (s *Sink) Note(ctx context.Context, name string) ([]byte, error) {
	leave, err := s.enter(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	if err := stage.CheckNote(name, tmpPrefix, probePrefix); err != nil {
		return nil, err
	}
	if data, ok := s.unchanged(ctx, name); ok {
		return data, nil
	}
	data, _, err := s.get(ctx, name)
	if errors.Is(err, fs.ErrNotExist) && s.away != "" { // another process may have let the set appear between two steps of the look
		data, _, err = s.get(ctx, name)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, errors.Join(s.check(ctx), err)
	}
	if err != nil {
		return nil, err
	}
	if s.Passive {
		return data, s.check(ctx)
	}
	return data, s.overlap(
		func() error { return s.check(ctx) },
		func() error { return s.barrier(ctx) },
	)
}

// errShort says that less was read of a note than there is.
var errShort = errors.New("incomplete response")

// get reads a file of ours, whole, and again where a connection breaks on the way.
func (s *Sink) get(ctx context.Context, name string) (data []byte, is Info, err error) {
	if client, ok := s.Client.(smallFiles); ok {
		return client.ReadFile(ctx, s.at(ctx, name), maxNote)
	}

	short := func(err error) bool { return errors.Is(err, errShort) }
	err = s.retrying(s.Retries, short).Do(ctx, func() (err error) {
		data, is, err = s.getOnce(ctx, name)
		return err
	})
	return data, is, err
}

func (s *Sink) getOnce(ctx context.Context, name string) (data []byte, is Info, err error) {
	at := s.at(ctx, name)
	is, err = s.Client.Stat(ctx, at)
	if err != nil {
		return nil, is, err
	}
	if is.Dir || is.Size > maxNote {
		return nil, is, fmt.Errorf("%s is not a clinkctl metadata file", at)
	}
	if err := checkSupported(s.Client, s.Dir, is); err != nil {
		return nil, is, err
	}
	if is.Size == 0 {
		return []byte{}, is, nil
	}
	r, err := s.Client.Read(ctx, at, 0, is.Size)
	if err != nil {
		return nil, is, err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	var b bytes.Buffer
	if n, err := b.ReadFrom(io.LimitReader(r, is.Size+1)); err != nil || n != is.Size {
		return nil, is, errors.Join(fmt.Errorf("read %s: %w: %d bytes of %d", at, errShort, n, is.Size), err)
	}
	return b.Bytes(), is, nil
}
