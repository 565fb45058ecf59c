package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/blob"
)

func (c *connector) openStore(ctx context.Context, at stage.Place) (stage.Store, error) {
	set, err := settingsOf(at)
	if err != nil {
		return nil, err
	}
	client, release, err := c.client(ctx, at, set)
	if err != nil {
		return nil, err
	}
	return newSource(c.env, client), release() // a source is never closed
}

// newSource returns a reader of s3://bucket/key URLs.
func newSource(env Env, c *client) *blob.Source {
	locate := func(_ context.Context, url string) (blob.SourceBucket, string, error) {
		rest, ok := strings.CutPrefix(url, scheme+"://")
		bucket, key, _ := strings.Cut(rest, "/")
		if !ok || !validBucket(bucket) || key == "" {
			return nil, "", fmt.Errorf("%q is not an object URL; use s3://bucket/key", url)
		}
		return sourceObjects{objects{c, bucket}}, key, nil
	}
	return &blob.Source{Locate: locate, Retries: c.retries, Sleep: env.Sleep, AnyRange: true}
}

// sourceObjects is a bucket that is read as a source. It needs ETags, and may be a directory bucket.
type sourceObjects struct{ objects }

func (o sourceObjects) Stat(ctx context.Context, key string) (blob.Object, error) {
	object, err := o.objects.Stat(ctx, key)
	if err == nil && object.Version == "" {
		return blob.Object{}, fmt.Errorf("%s: the server returned no ETag, which is needed to detect changes to the source", o.url(key))
	}
	return object, err
}

// Peek describes an object and reads up to n bytes from its start.
func (o sourceObjects) Peek(ctx context.Context, key string, n int64) (blob.Object, []byte, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	in := o.getInput(key)
	in.Range = aws.String(fmt.Sprintf("bytes=0-%d", n-1))
	out, err := o.client.GetObject(ctx, in)
	if err != nil {
		return blob.Object{}, nil, err
	}
	body := blob.WatchBody(out.Body, o.client.timeout, cancel)
	defer body.Close()
	_, total, _ := strings.Cut(aws.ToString(out.ContentRange), "/")
	size, err := strconv.ParseInt(total, 10, 64)
	if err != nil || size < 0 || aws.ToString(out.ETag) == "" || out.LastModified == nil {
		return blob.Object{}, nil, errors.ErrUnsupported
	}
	start := make([]byte, min(n, size))
	_, err = io.ReadFull(stall.From(ctx).Reader(body), start)
	return blob.Object{Key: key, Size: size, Modified: out.LastModified.UTC(), Version: blob.Version(*out.ETag)}, start, err
}

// List may visit more keys than q selects, because directory buckets list whole directories only.
func (o sourceObjects) List(ctx context.Context, q blob.Query, visit func(blob.Object) error) error {
	err := o.objects.List(ctx, q, visit)
	if dir, rest := path.Split(q.Prefix); rest != "" && isUnsupported(err) {
		q.Prefix = dir
		return o.objects.List(ctx, q, visit)
	}
	return err
}
