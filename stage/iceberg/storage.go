//go:build !slim

package iceberg

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/message/redact"
	"github.com/clinkctl/clinkctl/internal/names/location"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/vended"
	"github.com/clinkctl/clinkctl/stage/options"
)

// storage reaches Iceberg locations through the file backends, and keeps what it opens.
type storage struct {
	backends []stage.Backend
	options  map[string]any // by backend name
	passive  bool           // see stage.Place
	under    string         // the root of the table set whose clients it uses, if any

	shared *shared
	owner  int64 // of its entries in the cache

	tableBucket bool // see settings.tableBucket

	notesDir  string                   // of the open table; write.data.path may contain it
	tableDirs atomic.Pointer[[]string] // as of the last load
	vending   vending

	mu          sync.Mutex
	directories map[string]stage.Directory
	stores      map[string]stage.Store
	closers     []io.Closer
	closed      bool
}

func newStorage(backends []stage.Backend, options map[string]any) *storage {
	return &storage{backends: backends, options: options, directories: map[string]stage.Directory{}, stores: map[string]stage.Store{}}
}

var (
	localLocation = regexp.MustCompile(`^file:(?://(?:localhost)?)?(/[^/].*)$`)
	s3Location    = regexp.MustCompile(`^s3[an]?://`)
	// A catalog chooses the location, and must not direct the user's Azure token to a server of its own.
	azureCloud = regexp.MustCompile(`\.(core\.(chinacloudapi\.cn|usgovcloudapi\.net)|fabric\.microsoft\.com|storage\.azure\.net)$`)
)

// resolve translates the location of a directory, as Hadoop-based engines spell it.
func (s *storage) resolve(dir string) (b stage.Backend, at stage.Place, err error) {
	if strings.ContainsAny(dir, "%?#") {
		return b, at, stage.Refuse(errors.New("a location must not contain %, ? or #, which Iceberg readers interpret differently; choose another one"))
	}

	normalized := s3Location.ReplaceAllString(localLocation.ReplaceAllString(dir, "$1"), "s3://")
	to, implied, _ := location.Azure(normalized)
	if endpoint, _ := implied["endpoint"].(string); !azureCloud.MatchString(endpoint) {
		delete(implied, "endpoint")
	}

	for _, b := range s.backends {
		switch {
		case b.Scheme == "" && path.IsAbs(to):
			return b, stage.Place{To: path.Clean(to)}, nil
		case b.Expand != nil && strings.HasPrefix(to, b.Scheme+"://"):
			given, _ := s.options[b.Name].(map[string]any)
			if g := s.grantFor(dir); g != nil {
				given = options.Join(g.optionsAt(dir), given)
			}
			if given["endpoint"] != nil {
				delete(implied, "endpoint")
			}
			at, err = b.Expand(to, options.Join(given, implied), 0)
			at.To = strings.TrimRight(at.To, "/")
			return b, at, stage.Refuse(err)
		}
	}
	return b, at, stage.Refuse(fmt.Errorf("location %s is on unsupported storage; see clinkctl backends", redact.Passwords(dir)))
}

// inTable reports whether a directory holds the table's own files.
func (s *storage) inTable(location string) bool {
	dirs := s.tableDirs.Load()
	return dirs != nil && slices.ContainsFunc(*dirs, func(dir string) bool { return strings.HasPrefix(location+"/", dir+"/") })
}

// directory opens a directory for writing. It returns fs.ErrNotExist if create is not set and
// clinkctl has not written there.
func (s *storage) directory(ctx context.Context, location string, create bool) (stage.Directory, error) {
	return cached(ctx, s, s.directories, location, func(ctx context.Context, b stage.Backend, at stage.Place) (stage.Directory, error) {
		at.Passive = s.passive && !create
		at.Cleaned = s.inTable(location)
		at.DataOnly = at.Cleaned && location != s.notesDir
		at.Bare = s.isBare(location)

		sink, err := b.Open(ctx, at, create)
		if err == nil && at.Passive && !stage.HasID(sink) {
			return nil, errors.Join(fmt.Errorf("%s/%s: %w", location, stage.IDNote, fs.ErrNotExist), sink.Close())
		}

		dir, ok := sink.(stage.Directory)
		if err == nil && !ok {
			err = errors.Join(stage.Refuse(fmt.Errorf("backend %s cannot store Iceberg tables", b.Name)), sink.Close())
		}
		if err == nil && at.Bare {
			return bareDirectory{dir}, nil
		}
		return dir, s.suspectTableBucket(location, err)
	})
}

// store opens a directory for reading, and returns its path in the store.
func (s *storage) store(ctx context.Context, location string) (stage.Store, string, error) {
	_, at, err := s.resolve(location)
	if err != nil {
		return nil, "", err
	}
	store, err := cached(ctx, s, s.stores, location, func(ctx context.Context, b stage.Backend, at stage.Place) (stage.Store, error) {
		return b.Store(ctx, at)
	})
	return store, at.To, err
}

// cached returns the cache's entry for a location. The first call opens it, with the catalog's credentials
// if it has vended any, and the storage closes it later.
func cached[T any](ctx context.Context, s *storage, cache map[string]T, location string, open func(context.Context, stage.Backend, stage.Place) (T, error)) (none T, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return none, stage.ErrClosed
	}
	if v, ok := cache[location]; ok {
		return v, nil
	}

	b, at, err := s.resolve(location)
	if err != nil {
		return none, err
	}
	if s.grantFor(location) == nil {
		at.Under = s.under
	} else { // the client cannot be shared with other tables
		p := provider{&s.vending, location}
		if _, err := p.Credentials(ctx); err != nil {
			return none, err
		}
		ctx = vended.With(ctx, p)
	}

	v, err := open(batch.Alone(ctx), b, at) // a table that waited for a batch would keep its metadata in memory
	if err != nil {
		return none, err
	}
	if closer, ok := any(v).(io.Closer); ok {
		s.closers = append(s.closers, closer)
	}
	cache[location] = v
	return v, nil
}

// lostID reports whether err means that a directory has lost its ID file, which orphan cleanup may
// delete at any time. If so, the next use opens the directory again.
func (s *storage) lostID(location string, err error) bool {
	if !isAny(err, stage.ErrElsewhere, fs.ErrNotExist) {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.directories, location)
	return true
}

func (s *storage) close() (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.closers {
		err = errors.Join(err, c.Close())
	}
	s.closers = nil
	s.closed = true
	return err
}

func (c *client) probe(ctx context.Context, run runstate.Token, location string) error {
	dir, err := c.storage.directory(ctx, location, true)
	if err != nil {
		return err
	}
	return dir.Probe(ctx, run)
}

func (c *client) limits(ctx context.Context, location string) (stage.Limits, error) {
	if c.storage.grantFor(location) != nil { // no upload is left unfinished there
		return stage.Limits{}, nil
	}
	dir, err := c.storage.directory(ctx, location, true)
	if limited, ok := dir.(stage.Limited); ok {
		return limited.Limits(ctx)
	}
	return stage.Limits{}, err
}

var bucketPrefix = regexp.MustCompile(`^\w+://[^/]+`)

// bucketOf returns a location's scheme and bucket or host, or "" if it is local.
func bucketOf(location string) string { return bucketPrefix.FindString(location) }

// split cuts a location at its last slash. Package path would damage the scheme.
func split(location string) (dir, name string) {
	i := strings.LastIndexByte(location, '/')
	return location[:max(i, 0)], location[i+1:]
}
