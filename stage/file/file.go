package file

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"
	"sync"
	"syscall"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

const backendName = "file"

// Backend is the local file system as a backend. random must give bytes that nobody else gets.
func Backend(fsys vfs.FS, random io.Reader) stage.Backend {
	shared := stage.Locked(random)
	return stage.Backend{
		Name: backendName,
		Open: func(ctx context.Context, at stage.Place, create bool) (stage.Sink, error) {
			s, err := open(ctx, fsys, shared, at, create)
			if err != nil {
				return nil, fmt.Errorf("open destination %s: %w", at.To, err)
			}
			if at.Set {
				return &set{s, at.Run}, nil
			}
			return s, nil
		},
		Store: func(_ context.Context, at stage.Place) (stage.Store, error) {
			return literalStore{NewStore(fsys), at.Literal}, nil
		},
		Volumes: volumes{fsys},
	}
}

// shortcuts is a file system that can rule out rare cases in few calls, as that of vfs.OS can.
// False means only that the full check is needed.
type shortcuts interface {
	// IsLinkFree reports whether a name below dir leads through no symbolic link.
	IsLinkFree(dir, name string) bool
	// InheritsAlike reports whether target is writable, and gives new files the same permissions as dir.
	InheritsAlike(dir, target string) bool
}

// sink is an open destination.
type sink struct {
	fsys   vfs.FS
	random io.Reader
	place  stage.Place
	dir    string   // the destination, without symbolic links
	home   string   // the folder that has stage.Hidden: the destination, or that of a set its parent
	away   string   // where a set is until it appears; "" of what is none, or belongs to no run
	id     string   // as it was when the destination was opened
	made   []string // folders that Open made of it, outermost first
	madeID bool     // Open made the id

	gate stage.Gate

	predecessors []predecessor // of a set that overwrites
	swapLock     swapLock

	methodMu sync.Mutex
	method   method
}

var (
	_ stage.Directory  = (*sink)(nil)
	_ stage.MarkLister = (*sink)(nil)
	_ stage.Warner     = (*sink)(nil)
)

func open(ctx context.Context, fsys vfs.FS, random io.Reader, at stage.Place, create bool) (*sink, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if !path.IsAbs(at.To) {
		return nil, fmt.Errorf("the path is not absolute")
	}
	s := &sink{fsys: fsys, random: random, place: at, dir: path.Clean(at.To), method: methodLink}
	s.home = s.dir
	if at.Set {
		s.home = path.Dir(s.dir)
	}
	err := s.resolve(create)
	if at.Set && at.Run != "" {
		s.away = path.Join(s.hidden(), wholePrefix+string(at.Run))
	}
	if err == nil && at.Passive {
		err = s.openPassive()
	} else if err == nil {
		err = s.openID(create)
	}
	if at.Set && errors.Is(err, fs.ErrNotExist) {
		if _, taken := s.appeared(at.Run); taken != nil {
			err = fmt.Errorf("%w; %w", taken, err)
		}
	}
	if errors.Is(err, syscall.ENOTDIR) {
		err = stage.Refuse(fmt.Errorf("%w: the path or one of its parents is a file; choose a directory", err))
	}
	if err != nil {
		return nil, errors.Join(err, s.unmake())
	}
	return s, nil
}

// resolve makes the folders where that is asked for, and follows symbolic links once and for all.
func (s *sink) resolve(create bool) error {
	if create {
		if err := s.mkdir(s.home); err != nil {
			return err
		}
	}
	real, err := s.fsys.Real(s.home)
	if err != nil {
		return err
	}
	if s.dir == s.home {
		s.dir = real
	} else {
		s.dir = path.Join(real, path.Base(s.dir))
	}
	s.home = real
	if create {
		return s.mkdir(s.hidden())
	}
	return nil
}

// mkdir makes a folder durably, and its parents.
func (s *sink) mkdir(dir string) error {
	made, err := vfs.MkdirAll(s.fsys, dir)
	s.made = append(s.made, made...)
	return err
}

// unmake removes the folders that Open has made, as far as nobody has put anything into them.
func (s *sink) unmake() error {
	var errs []error
	for i := len(s.made) - 1; i >= 0; i-- {
		err := s.fsys.Remove(s.made[i])
		if errors.Is(err, syscall.ENOTEMPTY) || errors.Is(err, fs.ErrExist) {
			break
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	s.made = nil
	return errors.Join(errs...)
}

func (s *sink) stagingDir(run runstate.Token) string { return path.Join(s.hidden(), string(run)) }
func (s *sink) Identity() string                     { return s.place.DirectoryIdentity(backendName, s.id) }

// hidden is the folder of what readers do not see.
func (s *sink) hidden() string {
	if s.isSet() {
		return path.Join(s.home, stage.Hidden, setPrefix+path.Base(s.dir))
	}
	return path.Join(s.home, stage.Hidden)
}

// at is where a name leads that is relative to the destination.
func (s *sink) at(relative string) string {
	if name, ok := strings.CutPrefix(relative, stage.Hidden+"/"); ok {
		return path.Join(s.hidden(), name)
	}
	return path.Join(s.shown(), relative)
}

// shown is the folder of what is published.
func (s *sink) shown() string {
	if s.predecessors != nil {
		if s.swapLock.appeared {
			return s.dir
		}
		return s.away
	}
	if s.away != "" {
		if _, err := s.fsys.Stat(s.away); !errors.Is(err, fs.ErrNotExist) {
			return s.away
		}
	}
	return s.dir
}

// enter begins a call. leave ends it; Close waits for that.
func (s *sink) enter(ctx context.Context) (leave func(), err error) {
	leave, err = s.gate.Enter(ctx)
	if err != nil {
		return nil, fmt.Errorf("destination %s: %w", s.dir, err)
	}
	if s.predecessors == nil {
		return leave, nil
	}
	unlock, err := s.lockSwap(ctx)
	if err != nil {
		leave()
		return nil, err
	}
	leaveGate := leave
	return func() { unlock(); leaveGate() }, nil
}

// enterHere begins a call that needs the destination to be the one that was opened.
func (s *sink) enterHere(ctx context.Context) (leave func(), err error) {
	if leave, err = s.enter(ctx); err != nil {
		return nil, err
	}
	if err = s.check(s.id); err != nil {
		leave()
		return nil, err
	}
	return leave, nil
}

// Close waits for the calls that are in flight; those that come later are refused.
func (s *sink) Close() error { return s.gate.Close() }
