package blob

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"regexp"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/clinkctl/clinkctl/internal/connector/clientpool"
	"github.com/clinkctl/clinkctl/internal/names/location"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/vended"
	"github.com/clinkctl/clinkctl/stage/options"
)

// Env is what a backend takes from its process.
type Env struct {
	Random io.Reader
	Now    func() time.Time
	Sleep  func(ctx context.Context, d time.Duration) error
}

// Service describes an object store whose options are decoded into an S.
type Service[S any] struct {
	Name string
	Naming
	Sequential bool // parts are sent in order, through one more buffer in the SDK

	Options []options.Option[S]  // other than those of Settings
	Common  func(s *S) *Settings // finds the Settings in an S
	Check   func(s S) error      // validates combinations of options
	// CheckBucket, which may be nil, applies the rules for bucket names that depend on the options.
	CheckBucket func(s S, name string) error
	// Connect creates a client. It sends nothing to the bucket.
	Connect func(ctx context.Context, s S, bucket string) (Bucket, error)

	clients *clientpool.Pool[*client]
	outages *outages
}

// client is what the sinks of a table set share. It needs no closing.
type client struct {
	bucket  Bucket
	buffers Buffers
	sending chan struct{} // a semaphore for the parts in flight

	probed clientpool.Check // the bucket has passed a probe
}

// Backend returns the service as a sink, source and state store.
func (v Service[S]) Backend(env Env) stage.Backend {
	env.Random = stage.Locked(env.Random)
	v.Options, v.clients = append(v.Options, commonOptions(v.Common)...), &clientpool.Pool[*client]{}
	v.outages = &outages{sleep: env.Sleep}
	return stage.Backend{
		Name: v.Name, Scheme: v.Scheme, Options: options.Known(v.Options, v.defaults()),
		Expand: v.expand, Memory: v.memory,
		NoSets: "an object store cannot rename a directory atomically",
		Open: func(ctx context.Context, at stage.Place, create bool) (stage.Sink, error) {
			d, err := v.connect(ctx, env, at)
			if err == nil {
				s := newSink(d, at, v.Name, v.Sequential)
				if err = s.open(ctx, create); err == nil {
					return s, nil
				}
				err = errors.Join(err, s.Close())
			}
			return nil, fmt.Errorf("open destination %s: %w", at.To, err)
		},
		State: func(ctx context.Context, at stage.Place) (runstate.Objects, error) {
			return v.connect(ctx, env, at)
		},
		Store: func(ctx context.Context, at stage.Place) (stage.Store, error) {
			s, err := v.read(options.Join(at.Reach, at.Shape))
			return &Source{Locate: v.locator(at, s, vended.From(ctx)), Retries: v.Common(&s).Retries, Sleep: env.Sleep}, err
		},
	}
}

func (v Service[S]) defaults() (s S) {
	*v.Common(&s) = Settings{PartSize: 8 << 20, Parallel: 4, Retries: 5, Timeout: 5 * time.Minute}
	return s
}

func (v Service[S]) read(given map[string]any) (S, error) {
	s := v.defaults()
	if given["retries"] == nil {
		v.Common(&s).outages = v.outages
	}
	err := options.Read(v.Name, v.Options, given, &s)
	return s, errors.Join(err, v.Common(&s).check(v.Name), v.Check(s))
}

func (v Service[S]) expand(to string, given map[string]any, _ int64) (stage.Place, error) {
	at, err := v.parse(to)
	s, optionsErr := v.read(given)
	if err == nil && v.CheckBucket != nil {
		err = v.CheckBucket(s, at.Bucket)
	}
	if err := errors.Join(err, optionsErr); err != nil {
		return stage.Place{}, err
	}
	reach, shape := options.Split(v.Options, given)
	return stage.Place{To: at.String(), Reach: reach, Shape: shape}, nil
}

// memory counts the part that each writer fills, the one it keeps to read back, and those in flight.
func (v Service[S]) memory(at stage.Place, writers int) (int64, error) {
	s, err := v.read(at.Reach)
	c := v.Common(&s)
	if v.Sequential {
		return c.PartSize * int64(3*writers), err
	}
	return c.PartSize * int64(2*writers+c.Parallel), err
}

func (v Service[S]) connect(ctx context.Context, env Env, place stage.Place) (*directory, error) {
	at, err := v.parse(place.To)
	s, optionsErr := v.read(options.Join(place.Reach, place.Shape))
	if err := errors.Join(err, optionsErr); err != nil {
		return nil, stage.Refuse(err)
	}
	c, release, err := v.client(ctx, place, s, at.Bucket)
	if err != nil {
		return nil, stage.Refuse(err)
	}
	return &directory{Directory: NewDirectory(c.bucket, at), env: env, settings: *v.Common(&s), naming: v.Naming, client: c, release: release}, nil
}

func (v Service[S]) client(ctx context.Context, at stage.Place, s S, name string) (_ *client, release func() error, _ error) {
	return v.clients.GetFor(ctx, at, name, func() (*client, func() error, error) {
		bucket, err := v.Connect(ctx, s, name)
		return &client{bucket: bucket, sending: make(chan struct{}, v.Common(&s).Parallel)}, nil, err
	})
}

// Naming is a service's rules for URLs.
type Naming struct {
	Scheme     string
	BucketTerm string // "bucket" or "container"
	BucketName *regexp.Regexp
	Forbidden  string // characters that keys cannot contain, besides control characters
	// Review, which may be nil, returns a warning about a valid key, or "".
	Review func(key string) string
}

// The longest key in bytes, and the room that a prefix must leave for file names.
const maxKey, maxName = 1024, 160

// CheckPrefix rejects a destination prefix that no object store handles reliably.
func CheckPrefix(prefix string) error {
	switch {
	case prefix != "" && path.Clean("/"+prefix) != "/"+prefix:
		return fmt.Errorf("prefix %q has an empty, . or .. path segment, which many servers rewrite; remove it", prefix)
	case !utf8.ValidString(prefix) || strings.ContainsRune(prefix, 0):
		return fmt.Errorf("prefix %q must be valid UTF-8 without NUL bytes", prefix)
	case len(prefix)+maxName > maxKey:
		return fmt.Errorf("prefix is %d bytes long; shorten it to %d so that object keys fit in %d bytes", len(prefix), maxKey-maxName, maxKey)
	}
	return nil
}

var signedURL = regexp.MustCompile(`(?i)[?&](sig|x-goog-signature)=`)

// split returns a URL's bucket and key. Nothing in a URL is escaped.
func (n Naming) split(url string) (bucket, key string, err error) {
	rest, ok := strings.CutPrefix(url, n.Scheme+"://")
	bucket, key, _ = strings.Cut(rest, "/")
	switch {
	case location.HasCredentials(url) || signedURL.MatchString(url):
		err = fmt.Errorf("the URL cannot contain an account or credentials; use %s://%s/prefix and set them in options or the environment", n.Scheme, n.BucketTerm)
	case !ok || !n.BucketName.MatchString(bucket):
		err = fmt.Errorf("%q is not a valid %[2]s name; use %[3]s://%[2]s/prefix, and set the server with the endpoint option", bucket, n.BucketTerm, n.Scheme)
	}
	return bucket, key, err
}

func (n Naming) parse(url string) (Address, error) {
	bucket, prefix, err := n.split(url)
	prefix = strings.Trim(prefix, "/")
	if err == nil {
		err = CheckPrefix(prefix)
	}
	if err == nil {
		err = n.checkKey(prefix)
	}
	return Address{n.Scheme, bucket, prefix}, err
}

func (n Naming) checkKey(key string) error {
	for _, r := range key {
		if unicode.IsControl(r) || strings.ContainsRune(n.Forbidden, r) {
			return fmt.Errorf("%q contains %q, which is not allowed in %s:// names; remove it", key, r, n.Scheme)
		}
	}
	if len(key) > maxKey || !utf8.ValidString(key) {
		return fmt.Errorf("object key %q must be at most %d bytes of valid UTF-8; change the prefix or the partition values", key, maxKey)
	}
	return nil
}

// Address is a directory in a bucket.
type Address struct{ Scheme, Bucket, Prefix string }

func (a Address) String() string { return strings.TrimSuffix(a.url(a.Prefix), "/") }

func (a Address) url(key string) string { return a.Scheme + "://" + a.Bucket + "/" + key }

// Key returns the key of a name in the directory.
func (a Address) Key(name string) string {
	if a.Prefix == "" {
		return name
	}
	return a.Prefix + "/" + name
}
