package s3

import (
	"context"
	"fmt"
	"io"
	"io/fs"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/clinkctl/clinkctl/stage/internal/blob"
	"github.com/clinkctl/clinkctl/stage/ranged"
)

// objects implements blob.Objects for a bucket. Versions are ETags.
type objects struct {
	client *client
	bucket string
}

func (o objects) head(ctx context.Context, key string, sum bool) (*s3.HeadObjectOutput, error) {
	c := o.client
	in := &s3.HeadObjectInput{Bucket: &o.bucket, Key: &key, RequestPayer: c.payer(), ExpectedBucketOwner: optional(c.owner)}
	in.SSECustomerAlgorithm, in.SSECustomerKey, in.SSECustomerKeyMD5 = c.customer()
	if sum {
		in.ChecksumMode = types.ChecksumModeEnabled
	}
	return c.HeadObject(ctx, in)
}

// Stat returns no metadata but the run, whose name S3 stores with a hyphen.
func (o objects) Stat(ctx context.Context, key string) (blob.Object, error) {
	out, err := o.head(ctx, key, false)
	if err != nil {
		return blob.Object{}, o.wrap(err, "stat", key)
	}
	return blob.Object{Key: key, Size: aws.ToInt64(out.ContentLength), Modified: aws.ToTime(out.LastModified).UTC(),
		Version: blob.Version(aws.ToString(out.ETag)), Metadata: map[string]string{blob.MetaRun: out.Metadata[metaRun]}}, nil
}

func (o objects) getInput(key string) *s3.GetObjectInput {
	c := o.client
	in := &s3.GetObjectInput{Bucket: &o.bucket, Key: &key, RequestPayer: c.payer(), ExpectedBucketOwner: optional(c.owner)}
	in.SSECustomerAlgorithm, in.SSECustomerKey, in.SSECustomerKeyMD5 = c.customer()
	return in
}

func (o objects) Get(ctx context.Context, key string, match blob.Version, offset, length int64) (io.ReadCloser, error) {
	in := o.getInput(key)
	in.IfMatch = optional(string(match))
	switch {
	case length >= 0:
		in.Range = aws.String(fmt.Sprintf("bytes=%d-%d", offset, offset+length-1))
	case offset > 0:
		in.Range = aws.String(fmt.Sprintf("bytes=%d-", offset))
	}
	ctx, cancel := context.WithCancelCause(ctx)
	out, err := o.client.GetObject(ctx, in)
	if err == nil {
		return blob.WatchBody(out.Body, o.client.timeout, cancel), nil
	}
	cancel(nil)
	switch {
	case isTaken(err):
		return nil, blob.ErrPrecondition
	case isCode(err, "InvalidRange"):
		return nil, ranged.ErrPastEnd
	}
	return nil, o.wrap(err, "get", key)
}

func (o objects) Delete(ctx context.Context, key string, match blob.Version) error {
	c := o.client
	_, err := c.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &o.bucket, Key: &key, IfMatch: optional(string(match)),
		RequestPayer: c.payer(), ExpectedBucketOwner: optional(c.owner)})
	return o.wrap(err, "delete", key)
}

// List asks for URL-encoded keys, because XML cannot carry every key.
func (o objects) List(ctx context.Context, q blob.Query, visit func(blob.Object) error) error {
	c := o.client
	in := &s3.ListObjectsV2Input{Bucket: &o.bucket, Prefix: &q.Prefix, StartAfter: optional(q.From),
		EncodingType: types.EncodingTypeUrl, RequestPayer: c.payer(), ExpectedBucketOwner: optional(c.owner)}
	if q.Shallow {
		in.Delimiter = aws.String("/")
	}
	for pages := s3.NewListObjectsV2Paginator(c, in); pages.HasMorePages(); {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return wrap(err, "list %s", address{o.bucket, q.Prefix})
		}
		for _, p := range page.CommonPrefixes {
			page.Contents = append(page.Contents, types.Object{Key: p.Prefix})
		}
		for _, item := range page.Contents {
			if err := decodeKey(item.Key, page.EncodingType); err != nil {
				return err
			}
			listed := blob.Object{Key: aws.ToString(item.Key), Size: aws.ToInt64(item.Size), Modified: aws.ToTime(item.LastModified),
				Version: blob.Version(aws.ToString(item.ETag))}
			if err := visit(listed); err != nil {
				return err
			}
		}
	}
	return nil
}

// Location identifies the bucket, whatever the client's other options.
func (o objects) Location() string {
	return fmt.Sprintf("%q %q %q", o.client.endpoint, o.client.Options().Region, o.bucket)
}

func (o objects) url(key string) string { return scheme + "://" + o.bucket + "/" + key }

// wrap describes a failed request for one object.
func (o objects) wrap(err error, action, key string) error {
	if isAbsent(err) {
		return &fs.PathError{Op: action, Path: o.url(key), Err: fs.ErrNotExist}
	}
	return wrap(err, "%s %s", action, o.url(key))
}
