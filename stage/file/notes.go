package file

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"path"
	"slices"
	"syscall"

	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

// A note is written under a temporary name that says which note it is, .clinkctl/tmp-<note>/<random>, and linked to its
// own name if that is free. What a process that died has left under a temporary name is of no use once the note stands:
// whoever puts or reads that note then, removes it. A living writer that loses its temporary file that way has lost the
// race, and finds out.
const tempPrefix = "tmp-"

// PutNote makes a note, whole and durable, if its name is free.
func (s *sink) PutNote(ctx context.Context, name string, data []byte) error {
	leave, err := s.enter(ctx)
	if err != nil {
		return err
	}
	defer leave()
	if err := stage.CheckNote(name, tempPrefix, "probe-"); err != nil {
		return err
	}
	if err := s.check(s.id); err != nil {
		return err
	}
	return s.put(name, data)
}

// Note reads a note, after making it durable.
func (s *sink) Note(ctx context.Context, name string) ([]byte, error) {
	leave, err := s.enter(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	if err := stage.CheckNote(name, tempPrefix, "probe-"); err != nil {
		return nil, err
	}
	if err := s.check(s.id); err != nil {
		return nil, err
	}
	var data []byte
	err = s.again(func() error {
		data, err = s.note(name)
		return err
	})
	if errors.Is(err, fs.ErrNotExist) {
		if err := s.check(s.id); err != nil {
			return nil, err
		}
	}
	return data, err
}

func (s *sink) put(name string, data []byte) error {
	random, err := s.randomHex()
	if err != nil {
		return err
	}
	temp := path.Join(s.tempDir(name), random)
	if err := s.writeTemp(temp, data); err != nil {
		return errors.Join(err, s.sweepNote(name))
	}
	if path.Dir(name) != stage.Hidden {
		err = s.inherit(temp, s.home)
	}
	if err == nil {
		_, err = s.give(s.chosen(), temp, s.at(name))
	}
	if errors.Is(err, fs.ErrNotExist) { // the temporary name was removed, as the note stands; or the destination was
		if _, statErr := s.fsys.Stat(s.at(name)); statErr == nil {
			err = &fs.PathError{Op: "put", Path: s.at(name), Err: fs.ErrExist}
		}
	}
	if err == nil {
		err = s.syncFolder(name)
	}
	return errors.Join(err, s.remove(temp), s.sweepNote(name))
}

func (s *sink) note(name string) (data []byte, err error) {
	f, err := s.fsys.Open(s.at(name))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	data = make([]byte, info.Size) // a note never changes, and io.ReadAll would need twice its size
	if _, err = io.ReadFull(f, data); err != nil || s.place.Passive {
		return data, err
	}
	if err := f.Sync(); err != nil {
		return nil, err
	}
	if err := s.fsys.SyncDir(path.Dir(s.at(name))); err != nil {
		return nil, err
	}
	_ = s.sweepNote(name) // what is left is read by nobody, and the next who puts or reads this note tries again
	return data, nil
}

// tempDir holds one note's temporary files, so that finding them does not mean listing the notes
// of all past runs.
func (s *sink) tempDir(note string) string {
	return path.Join(s.hidden(), tempPrefix+path.Base(note))
}

// writeTemp tries again if another process removes the directory while it is still empty.
func (s *sink) writeTemp(temp string, data []byte) (err error) {
	for range 100 {
		if err := s.fsys.Mkdir(path.Dir(temp)); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
		if err = vfs.WriteNew(s.fsys, temp, data); !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	return err
}

// sweepNote removes a note's temporary files once the note exists, and their directory if it is empty.
func (s *sink) sweepNote(name string) error {
	dir := s.tempDir(name)
	temps, err := s.fsys.List(dir)
	temps = slices.DeleteFunc(temps, func(temp string) bool { return !isID(temp) })
	if err == nil && len(temps) > 0 {
		_, err = s.fsys.Stat(s.at(name))
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, temp := range temps {
		if err := s.remove(path.Join(dir, temp)); err != nil {
			return err
		}
	}
	if err := s.remove(dir); !errors.Is(err, syscall.ENOTEMPTY) && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}
