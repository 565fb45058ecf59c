package objects

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// Env is what a file system takes from its process.
type Env struct {
	Random io.Reader // owners are told apart by it
	Now    func() time.Time
	Sleep  func(ctx context.Context, d time.Duration) error
	Beat   func(ctx context.Context, d time.Duration) error // waits until the next beat; nil is Sleep
	Period time.Duration                                    // of the beat; 0 is 10 s
	Watch  func(name string, most time.Duration)            // called when a beat is watched, for people; may be nil
	Log    *slog.Logger                                     // receives warnings; nil discards them
}

// Defaults.
const (
	defaultPeriod = 10 * time.Second
	still         = 6 // periods that a beat must stand still before its holder is taken for dead
	tries         = 6 // of a request whose outcome is unknown
)

// FS is a state directory in an object store.
type FS struct {
	store runstate.Objects
	env   Env

	mu      sync.Mutex
	pending map[string]*file // files that were created and have no object yet, by path
	held    map[string]int   // owners' numbers of the locks that this process holds, by path
	cache   map[string][]byte
}

var (
	_ vfs.FS           = (*FS)(nil)
	_ runstate.Claimer = (*FS)(nil)
)

// New makes a file system of a store.
func New(store runstate.Objects, env Env) *FS {
	if env.Period == 0 {
		env.Period = defaultPeriod
	}
	if env.Log == nil {
		env.Log = slog.New(slog.DiscardHandler)
	}
	if env.Beat == nil {
		env.Beat = env.Sleep
	}
	return &FS{store: store, env: env, pending: map[string]*file{}, held: map[string]int{}, cache: map[string][]byte{}}
}

// Names of files that are more than objects, or less.
const (
	journalName = "journal"
	newName     = "journal.new"
	lockName    = "lock"
	reserveName = "reserve"
	asidePrefix = "aside-"
)

// object is the name of what a path leads to. What is put aside stays where it is.
func object(name string) string {
	dir, base := path.Split(strings.TrimPrefix(name, "/"))
	parts := strings.Split(strings.TrimSuffix(dir, "/"), "/")
	if len(parts) == 2 {
		parts[1] = strings.TrimPrefix(parts[1], asidePrefix)
	}
	return path.Join(append(parts, base)...)
}

// depth is how many folders a path is below the root.
func depth(name string) int {
	if name == "/" {
		return 0
	}
	return strings.Count(name, "/")
}

// isDir tells whether a path is a folder's: all paths down to those of runs are, but for the lock of a job.
func isDir(name string) bool { return depth(name) <= 2 && path.Base(name) != lockName }

func pathError(op, name string, err error) error { return &fs.PathError{Op: op, Path: name, Err: err} }

// background is the context of requests: files have none. Every request has its own time limit.
func background() context.Context { return context.Background() }

// create makes an object and finds out what became of it. Bytes that are there and equal are ours: each attempt's lines
// follow on its random bits. Other bytes are vfs.ErrFenced.
func (f *FS) create(name string, data []byte) error {
	unknown := func(err error) bool { return !errors.Is(err, vfs.ErrFenced) }
	policy := retry.Policy{Backoff: retry.Linear(100 * time.Millisecond), Attempts: tries, Retryable: unknown, Sleep: f.env.Sleep}
	err := policy.Do(background(), func() error {
		err := f.store.Create(background(), name, data)
		if err == nil {
			return nil
		}
		there, lookErr := f.store.Get(background(), name)
		switch {
		case lookErr == nil && slices.Equal(there, data):
			return nil
		case lookErr == nil:
			return fmt.Errorf("%s: %w", name, vfs.ErrFenced)
		}
		return errors.Join(err, lookErr)
	})
	if err != nil && unknown(err) {
		return fmt.Errorf("create %s: outcome unknown: %w", name, err)
	}
	return err
}

// get reads an object that never changes.
func (f *FS) get(name string) ([]byte, error) {
	f.mu.Lock()
	data, ok := f.cache[name]
	f.mu.Unlock()
	if ok {
		return data, nil
	}
	data, err := f.store.Get(background(), name)
	if err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.cache[name] = data
	return data, nil
}

// Claim claims a key for a run.
func (f *FS) Claim(folder string, line []byte, passed func(line []byte) (bool, error)) error {
	for n := 1; ; n++ {
		name := strings.TrimPrefix(fmt.Sprintf("%s/%06d", folder, n), "/")
		err := f.create(name, line)
		if err == nil || !errors.Is(err, vfs.ErrFenced) {
			return err
		}
		// Only the last claim can be live: each was made after its predecessor had passed.
		claims, err := f.store.List(background(), path.Dir(name))
		if err != nil {
			return err
		}
		for _, claim := range claims {
			if k, err := strconv.Atoi(claim); err == nil && k > n {
				n, name = k, path.Join(path.Dir(name), claim)
			}
		}
		theirs, err := f.get(name)
		if err != nil {
			return err
		}
		over, err := passed(theirs)
		if err != nil {
			return err
		}
		if !over {
			return &runstate.ClaimedError{Line: theirs}
		}
	}
}

// Replace writes a file that is only shown.
func (f *FS) Replace(name string, data []byte) error {
	return f.store.Replace(background(), object(name), data)
}

// Put creates an immutable file. It returns fs.ErrExist if the name has different content.
func (f *FS) Put(name string, data []byte) error {
	err := f.create(object(name), data)
	if errors.Is(err, vfs.ErrFenced) {
		return pathError("create", name, fs.ErrExist)
	}
	return err
}
