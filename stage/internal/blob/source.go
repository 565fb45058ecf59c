package blob

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/vended"
	"github.com/clinkctl/clinkctl/stage/ranged"
)

// Source implements stage.Store. Its paths are URLs.
type Source struct {
	// Locate returns the bucket and the key, or key pattern, of a URL.
	Locate  func(ctx context.Context, url string) (SourceBucket, string, error)
	Retries int // attempts per read
	Sleep   func(ctx context.Context, d time.Duration) error
	// AnyRange means that Objects.Get accepts a range that exceeds the object, and returns
	// ranged.ErrPastEnd if it has none of the bytes.
	AnyRange bool
}

// locator returns a Source.Locate that connects to each bucket once.
func (v Service[S]) locator(at stage.Place, s S, credentials vended.Provider) func(context.Context, string) (SourceBucket, string, error) {
	var mu sync.Mutex
	buckets := map[string]SourceBucket{}
	return func(ctx context.Context, url string) (SourceBucket, string, error) {
		name, key, err := v.split(url)
		if err == nil && key == "" {
			err = fmt.Errorf("%q names no object; add a file name or a glob", url)
		}
		mu.Lock()
		defer mu.Unlock()
		if err == nil && buckets[name] == nil {
			c, release, err := v.client(vended.With(ctx, credentials), at, s, name)
			if err != nil {
				return nil, key, stage.Refuse(err)
			}
			defer release() // a source is never closed
			buckets[name] = c.bucket
		}
		return buckets[name], key, stage.Refuse(err)
	}
}

// List returns the URLs that match a glob.
func (s *Source) List(ctx context.Context, pattern string) ([]string, error) {
	bucket, key, err := s.Locate(ctx, pattern)
	if err != nil {
		return nil, fmt.Errorf("source: %w", err)
	}
	return matchGlob(ctx, s, pattern, key, func(prefix string, visit func(key string) error) error {
		return bucket.List(ctx, Query{Prefix: prefix}, func(o Object) error { return visit(o.Key) })
	})
}

// Stat describes an object.
func (s *Source) Stat(ctx context.Context, url string) (stage.Object, error) {
	bucket, key, err := s.Locate(ctx, url)
	if err != nil {
		return stage.Object{}, err
	}
	o, err := bucket.Stat(ctx, key)
	return o.asFile(url), err
}

func (o Object) asFile(url string) stage.Object {
	return stage.Object{Path: url, Size: o.Size, ModTime: o.Modified, Version: string(o.Version)}
}

// Fingerprint is Stat, because the version changes with every write.
func (s *Source) Fingerprint(ctx context.Context, url string) (stage.Object, error) {
	return s.Stat(ctx, url)
}

// peeker is an Objects whose reply to a read also describes the object, exactly as Stat does.
type peeker interface {
	Peek(ctx context.Context, key string, n int64) (Object, []byte, error)
}

// Peek implements features.Peeker.
func (s *Source) Peek(ctx context.Context, url string, n int64) (stage.Object, []byte, error) {
	bucket, key, err := s.Locate(ctx, url)
	if p, ok := bucket.(peeker); ok && err == nil {
		if o, start, err := p.Peek(ctx, key, n); err == nil { // it fails for an empty object, too
			return o.asFile(url), start, nil
		}
	}

	o, err := s.Stat(ctx, url)
	if err != nil || o.Size == 0 {
		return o, nil, err
	}

	// The start is optional. If it cannot be read now, the reader of Open tries again or reports why.
	start := make([]byte, min(n, o.Size))
	body, err := bucket.Get(ctx, key, Version(o.Version), 0, int64(len(start)))
	if err != nil {
		return o, nil, nil
	}
	defer body.Close()

	if _, err := io.ReadFull(stall.From(ctx).Reader(body), start); err != nil {
		return o, nil, nil
	}
	return o, start, nil
}

// ReadFile reads a whole object, normally with one request.
func (s *Source) ReadFile(ctx context.Context, url string) ([]byte, error) {
	bucket, key, err := s.Locate(ctx, url)
	if err != nil {
		return nil, err
	}

	body, err := bucket.Get(ctx, key, Any, 0, -1)
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(body)
	if errors.Join(err, body.Close()) == nil {
		return data, nil
	}

	// The download broke off. The reader of Open continues after such failures.
	r, err := s.Open(ctx, url, "", 0)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

// Open returns a reader that is also an io.ReaderAt. Every request is conditional on the version.
func (s *Source) Open(ctx context.Context, url, version string, offset int64) (io.ReadCloser, error) {
	bucket, key, err := s.Locate(ctx, url)
	if err != nil {
		return nil, err
	}
	o, err := bucket.Stat(ctx, key)
	if err != nil {
		return nil, err
	}
	if version != "" && o.Version != Version(version) {
		return nil, fmt.Errorf("%s: %w", url, stage.ErrChanged)
	}
	get := func(ctx context.Context, from, to int64) (io.ReadCloser, error) {
		if !s.AnyRange {
			if from >= o.Size {
				return nil, ranged.ErrPastEnd
			}
			to = min(to, o.Size)
		}
		return readVersion(ctx, bucket, key, o.Version, from, max(to-from, -1))
	}
	source := ranged.Source{Name: url, Tries: s.Retries, Sleep: s.Sleep, Get: get, PrefersRanges: true}
	return ranged.New(ctx, source, offset, offset >= o.Size), nil
}

func readVersion(ctx context.Context, bucket Objects, key string, version Version, offset, length int64) (io.ReadCloser, error) {
	body, err := bucket.Get(ctx, key, version, offset, length)
	if errors.Is(err, ErrPrecondition) {
		return nil, fmt.Errorf("%s: %w", key, stage.ErrChanged)
	}
	return body, err
}
