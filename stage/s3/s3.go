// Package s3 is the backend of object stores that speak the protocol of Amazon S3. A destination is a prefix of a bucket:
//
//	<prefix>/sub0-<run>-000001.parquet     published artifacts, manifests, the user's own objects
//	<prefix>/.clinkctl/id                  128 random bits: which destination this is
//	<prefix>/.clinkctl/key-<digest>.json   notes that only clinkctl reads
//	<prefix>/.clinkctl/probe-<run>         what a probe tries, for a moment
//
// An artifact is staged as a multipart upload to its own key: its parts are durable and nobody sees them. To complete the
// upload is to publish it. What a store answers proves little: a 200 may be a lie, a 404 may mean success, a 412 may be
// our own object. The only proof that an artifact is published is an object under its key that shows the token, of 128
// random bits, that the upload was created with, its size, and its checksum where it has one.
package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/blob"
	"github.com/clinkctl/clinkctl/stage/options"
)

// Env is what the backend takes from its process.
type Env struct {
	Random io.Reader // must give bytes that nobody else gets
	Now    func() time.Time
	Sleep  func(ctx context.Context, d time.Duration) error
	Late   time.Duration // how long a completion of a dead process may still land; 0 is 10 s
	// Around, which may be nil, is laid around every request, for tests.
	Around func(http.RoundTripper) http.RoundTripper
}

// Backend is object stores as a backend.
func Backend(env Env) stage.Backend {
	env.Random = stage.Locked(env.Random)
	return stage.Backend{
		Name: scheme, Scheme: scheme, Options: options.Known(knownOptions(), defaults()), Expand: expand, Memory: memory,
		NoSets: "S3 cannot rename a directory atomically",
		Open: func(ctx context.Context, at stage.Place, create bool) (stage.Sink, error) {
			s, err := open(ctx, env, at, create)
			if err != nil {
				return nil, fmt.Errorf("open destination %s: %w", at.To, err)
			}
			return s, nil
		},
		State: func(ctx context.Context, at stage.Place) (runstate.Objects, error) { return openState(ctx, env, at) },
		Store: func(ctx context.Context, at stage.Place) (stage.Store, error) { return openStore(ctx, env, at) },
	}
}

// sink is an open destination.
type sink struct {
	*blob.Destination
	env      Env
	client   *client
	objects  objects
	place    stage.Place
	at       address // of its folder
	id       string
	checksum checksum      // of what is staged from now on
	lists    atomic.Int32  // how the store lists uploads
	sending  chan struct{} // has a place for each part that may be on its way

	partCRC  atomic.Bool // the probe showed that the server verifies a part's CRC32
	expiring atomic.Bool // a lifecycle rule deletes the ID object
	renewed  atomic.Bool // this process has renewed it

	touchedMu sync.Mutex
	touched   map[string]bool   // keys that this process has seen to be of a run
	versions  map[string]string // of artifacts that were seen published, by key
}

var (
	_ stage.Sink       = (*sink)(nil)
	_ stage.Bytes      = (*sink)(nil)
	_ stage.Lister     = (*sink)(nil)
	_ stage.Sweeper    = (*sink)(nil)
	_ stage.Prober     = (*sink)(nil)
	_ stage.Versioned  = (*sink)(nil)
	_ stage.Restager   = (*sink)(nil)
	_ stage.MarkLister = (*sink)(nil)
	_ stage.Recognizer = (*sink)(nil)
	_ stage.Limited    = (*sink)(nil)
	_ stage.Finder     = (*sink)(nil)
	_ stage.Remover    = (*sink)(nil)
	_ stage.Tree       = (*sink)(nil)
)

func open(ctx context.Context, env Env, at stage.Place, create bool) (*sink, error) {
	s, err := connect(ctx, env, at)
	if err != nil {
		return nil, err
	}
	if s.id, err = s.History.OpenID(ctx, env.Random, create, at.Passive); errors.Is(err, errNoBucket) && !create {
		return nil, errors.Join(fs.ErrNotExist, err)
	} else if err != nil {
		return nil, err
	}
	if err := s.checkBackslash(ctx); err != nil {
		return nil, err
	}
	return s, nil
}

// connect makes a sink that knows of no destination yet. Nothing is sent.
func connect(ctx context.Context, env Env, at stage.Place) (*sink, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	address, err := parseAddress(at.To)
	if err != nil {
		return nil, err
	}
	set, err := settingsOf(at)
	if err != nil {
		return nil, err
	}
	c, err := newClient(ctx, set, env.Around)
	if err != nil {
		return nil, stage.Refuse(err) // nobody was asked yet
	}
	if err := checkWritable(c.endpoint, address.bucket); err != nil {
		return nil, stage.Refuse(err)
	}
	s := &sink{env: env, client: c, objects: objects{c, address.bucket}, place: at, at: address, checksum: c.chosen(), sending: make(chan struct{}, set.parallel), touched: map[string]bool{}, versions: map[string]string{}}
	s.Destination = s.newDestination()
	return s, nil
}

// chosen is the checksum that the server stores with an object. Servers other than AWS get none by
// default, because one could reject it on completion, after the commit decision. Their parts are
// still verified in transit: see protectPart.
func (c *client) chosen() checksum {
	switch option := c.settings.checksum; {
	case option == "md5", option == "auto" && c.custom:
		return noChecksum
	case option == "auto":
		return crc64NVME
	default:
		return checksum(option)
	}
}

const idNote = stage.IDNote

func (s *sink) token() (string, error) { return blob.NewToken(s.env.Random) }

func (s *sink) Identity() string { return s.place.Identity(scheme + ":" + s.id) }

// Late is how long a Complete of a dead process may still land after nothing shows the artifact.
func (s *sink) Late() time.Duration {
	if s.env.Late != 0 {
		return s.env.Late
	}
	return defaultLate
}

const defaultLate = 10 * time.Second

// Wide is how many artifacts are finished at once: nothing of that is work for this machine.
func (s *sink) Wide() int { return 16 }

// touch notes a key of a run, for the sweep of stores that list uploads by their exact keys only.
func (s *sink) touch(key string) {
	s.touchedMu.Lock()
	defer s.touchedMu.Unlock()
	s.touched[key] = true
}

func (s *sink) keysOf(run runstate.Token) []string {
	s.touchedMu.Lock()
	defer s.touchedMu.Unlock()
	var keys []string
	for key := range s.touched {
		if name, ok := s.at.name(key); ok && runOf(name) == run {
			keys = append(keys, key)
		}
	}
	return keys
}

// runOf is the run of an artifact's name, "" of another name.
func runOf(name string) runstate.Token {
	a, err := parseName(name)
	if err != nil {
		return ""
	}
	return a.Run
}
