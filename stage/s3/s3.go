package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clinkctl/clinkctl/internal/connector/clientpool"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/internal/sink/features"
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
	c := &connector{env: env}
	return stage.Backend{
		Name: scheme, Scheme: scheme, Options: options.Known(knownOptions(), defaults()), Expand: expand, Memory: memory,
		NoSets: "S3 cannot rename a directory atomically",
		Open: func(ctx context.Context, at stage.Place, create bool) (stage.Sink, error) {
			s, err := c.open(ctx, at, create)
			if err != nil {
				return nil, fmt.Errorf("open destination %s: %w", at.To, err)
			}
			return s, nil
		},
		State: c.openState,
		Store: c.openStore,
	}
}

type connector struct {
	env     Env
	clients clientpool.Pool[*client]
	servers retry.Servers
}

// client returns a client for a place. It stays usable after release.
func (c *connector) client(ctx context.Context, at stage.Place, set settings) (_ *client, release func() error, _ error) {
	bucket, _, _ := strings.Cut(strings.TrimPrefix(at.To, scheme+"://"), "/")
	return c.clients.GetFor(ctx, at, bucket, func() (*client, func() error, error) {
		client, err := newClient(ctx, set, c.env.Around)
		if err == nil && !set.limitsRetries {
			client.outages = outages{c.servers.At(client.endpoint + "/" + client.Options().Region), c.env.Sleep}
		}
		return client, nil, stage.Refuse(err) // nobody was asked yet
	})
}

// sink is an open destination.
type sink struct {
	*blob.Destination
	env      Env
	client   *client
	release  func() error // of client
	objects  objects
	place    stage.Place
	at       address // of its folder
	id       string
	checksum checksum // of what is staged from now on

	expiring atomic.Bool // a lifecycle rule deletes the ID object
	renewed  atomic.Bool // this process has renewed it

	unprotected atomic.Bool // the probe found that no condition protects the single file's name

	touchedMu sync.Mutex
	touched   map[string]bool   // keys that this process has seen to be of a run
	versions  map[string]string // of artifacts that were seen published, by key

	surveyed sync.Map // the uploads that were found staged, until their first Publish
	untried  sync.Map // the uploads that this sink has prepared, until their first Publish
	sole     soleUploads
	known    knownUploads
}

var (
	_ stage.Versioned  = (*sink)(nil)
	_ stage.Restager   = (*sink)(nil)
	_ stage.MarkLister = (*sink)(nil)
	_ stage.Recognizer = (*sink)(nil)
	_ stage.Limited    = (*sink)(nil)
	_ stage.Directory  = (*sink)(nil)

	_ features.Surveyor = (*sink)(nil)
)

func (c *connector) open(ctx context.Context, at stage.Place, create bool) (*sink, error) {
	s, err := c.connect(ctx, at)
	if err != nil {
		return nil, err
	}
	if at.Bare {
		s.id = bareID
		return s, nil
	}
	s.id, err = s.History.OpenID(ctx, c.env.Random, at, create)
	if errors.Is(err, errNoBucket) && !create {
		err = errors.Join(fs.ErrNotExist, err)
	} else if err == nil {
		err = s.checkBackslash(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func (s *sink) Close() error { return errors.Join(s.Destination.Close(), s.release()) }

// connect makes a sink that knows of no destination yet. Nothing is sent.
func (c *connector) connect(ctx context.Context, at stage.Place) (*sink, error) {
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
	client, release, err := c.client(ctx, at, set)
	if err != nil {
		return nil, err
	}
	if err := checkWritable(client.endpoint, address.bucket); err != nil {
		return nil, errors.Join(stage.Refuse(err), release())
	}
	s := &sink{env: c.env, client: client, release: release, objects: objects{client, address.bucket}, place: at, at: address, checksum: client.chosen(), touched: map[string]bool{}, versions: map[string]string{}}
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

// bareID stands for the ID of a directory that stores none.
const bareID = "00000000000000000000000000000000"

func (s *sink) token() (string, error) { return blob.NewToken(s.env.Random) }

func (s *sink) Identity() string { return s.place.DirectoryIdentity(scheme, s.id) }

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

// Widest is Wide for the largest runs. It stays below Amazon's 3,500 writes a second to one prefix.
func (s *sink) Widest() int { return maxRequests }

const maxRequests = 256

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
		if name, ok := s.at.name(key); ok && runOf(name) == run && !s.sole.isCompleted(key) {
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
