package s3

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/blob"
	"github.com/clinkctl/clinkctl/stage/ranged"
)

// store is object stores as a place to read from. Paths are addresses, s3://bucket/key.
type store struct {
	env    Env
	client *client
}

var _ stage.Store = (*store)(nil)

func openStore(ctx context.Context, env Env, at stage.Place) (*store, error) {
	set, err := settingsOf(at)
	if err != nil {
		return nil, err
	}
	c, err := newClient(ctx, set, env.Around)
	if err != nil {
		return nil, stage.Refuse(err)
	}
	return &store{env, c}, nil
}

// cut takes an address of an object or a pattern apart.
func cut(at string) (bucket, key string, err error) {
	rest, ok := strings.CutPrefix(at, scheme+"://")
	bucket, key, _ = strings.Cut(rest, "/")
	if !ok || !validBucket(bucket) || key == "" {
		return "", "", fmt.Errorf("%q is not an object URL; use s3://bucket/key", at)
	}
	return bucket, key, nil
}

// List gives the objects that a pattern matches. One whose very key is the pattern is that object.
func (s *store) List(ctx context.Context, pattern string) ([]string, error) {
	bucket, key, err := cut(pattern)
	if err != nil {
		return nil, fmt.Errorf("source %s: %w", pattern, err)
	}
	return blob.Glob(ctx, s, pattern, key, func(prefix string, visit func(key string) error) error {
		err := s.client.listKeys(ctx, bucket, prefix, "", visit)
		if dir, rest := path.Split(prefix); rest != "" && isUnsupported(err) { // directory buckets list whole directories only
			return s.client.listKeys(ctx, bucket, dir, "", visit)
		}
		return err
	})
}

// Stat describes an object. Its version is its ETag: a put of the same key makes another one.
func (s *store) Stat(ctx context.Context, at string) (stage.Object, error) {
	bucket, key, err := cut(at)
	if err != nil {
		return stage.Object{}, err
	}
	c := s.client
	in := &s3.HeadObjectInput{Bucket: aws.String(bucket), Key: aws.String(key), RequestPayer: c.payer(), ExpectedBucketOwner: optional(c.owner)}
	in.SSECustomerAlgorithm, in.SSECustomerKey, in.SSECustomerKeyMD5 = c.customer()
	out, err := c.HeadObject(ctx, in)
	if isAbsent(err) {
		return stage.Object{}, &fs.PathError{Op: "stat", Path: at, Err: fs.ErrNotExist}
	}
	if err != nil {
		return stage.Object{}, wrap(err, "stat %s", at)
	}
	if aws.ToString(out.ETag) == "" {
		return stage.Object{}, fmt.Errorf("%s: the server returned no ETag, which is needed to detect changes to the source", at)
	}
	return stage.Object{Path: at, Size: aws.ToInt64(out.ContentLength), ModTime: aws.ToTime(out.LastModified).UTC(), Version: aws.ToString(out.ETag)}, nil
}

// Fingerprint is Stat: an ETag tells more than any block does.
func (s *store) Fingerprint(ctx context.Context, at string) (stage.Object, error) {
	return s.Stat(ctx, at)
}

// Open reads an object from an offset to its end. Every request asks for the version. The reader is an io.ReaderAt, too, with
// positions in the whole object: nothing is asked for but what is read.
func (s *store) Open(ctx context.Context, at, version string, offset int64) (io.ReadCloser, error) {
	is, err := s.Stat(ctx, at)
	if err != nil {
		return nil, err
	}
	if version != "" && is.Version != version {
		return nil, fmt.Errorf("%s: %w", at, stage.ErrChanged)
	}
	return ranged.New(ctx, ranged.Source{Name: at, Tries: s.client.retries, Sleep: s.env.Sleep,
		Get: func(ctx context.Context, from, to int64) (io.ReadCloser, error) {
			return s.get(ctx, at, is.Version, from, to)
		},
	}, offset, offset >= is.Size), nil
}

// get asks for bytes [from, to) of an object, to its end where to is negative.
func (s *store) get(ctx context.Context, at, version string, from, to int64) (io.ReadCloser, error) {
	bucket, key, err := cut(at)
	if err != nil {
		return nil, err
	}
	c := s.client
	in := &s3.GetObjectInput{Bucket: aws.String(bucket), Key: aws.String(key), IfMatch: optional(version), RequestPayer: c.payer(), ExpectedBucketOwner: optional(c.owner)}
	in.SSECustomerAlgorithm, in.SSECustomerKey, in.SSECustomerKeyMD5 = c.customer()
	switch {
	case to >= 0:
		in.Range = aws.String(fmt.Sprintf("bytes=%d-%d", from, to-1))
	case from > 0:
		in.Range = aws.String(fmt.Sprintf("bytes=%d-", from))
	}
	ctx, cancel := context.WithCancelCause(ctx)
	out, err := c.GetObject(ctx, in)
	switch {
	case err == nil:
		return blob.WatchBody(out.Body, c.timeout, cancel), nil
	case isAbsent(err):
		err = &fs.PathError{Op: "get", Path: at, Err: fs.ErrNotExist}
	case isTaken(err):
		err = fmt.Errorf("%s: %w", at, stage.ErrChanged)
	case isCode(err, "InvalidRange"):
		err = ranged.ErrPastEnd
	default:
		err = wrap(err, "get %s", at)
	}
	cancel(nil)
	return nil, err
}
