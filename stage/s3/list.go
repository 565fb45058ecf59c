package s3

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go"

	"github.com/clinkctl/clinkctl/internal/objectcache"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
)

// decodeKey decodes a listed key in place, if the server says that it encoded it.
func decodeKey(key *string, encoding types.EncodingType) error {
	if key == nil || encoding != types.EncodingTypeUrl {
		return nil
	}
	decoded, err := url.QueryUnescape(*key)
	if err != nil {
		return fmt.Errorf("decode listed key %q: %w", *key, err)
	}
	*key = decoded
	return nil
}

// uploads lists the incomplete uploads under a prefix of the destination. Directories whose records
// were listed together share one listing of their uploads too.
func (s *sink) uploads(ctx context.Context, prefix string) ([]types.MultipartUpload, error) {
	cache, root := s.Dir.Preloaded(ctx)
	if cache == nil {
		return s.requestUploads(ctx, prefix)
	}

	all, err := objectcache.Share(ctx, cache, "uploads "+root, func() ([]types.MultipartUpload, error) {
		return s.requestUploads(ctx, root)
	})
	if err != nil { // a policy may allow only the narrower prefix
		return s.requestUploads(ctx, prefix)
	}

	isElsewhere := func(u types.MultipartUpload) bool { return !strings.HasPrefix(aws.ToString(u.Key), prefix) }
	return slices.DeleteFunc(slices.Clone(all), isElsewhere), nil
}

// requestUploads asks the server for the uploads under a prefix. Few clients ask for URL encoding in
// this call, so it relies on the server's support only when the plain reply is not valid XML.
func (s *sink) requestUploads(ctx context.Context, prefix string) ([]types.MultipartUpload, error) {
	all, err := s.listUploads(ctx, prefix, "")
	if _, invalid := errors.AsType[*smithy.DeserializationError](err); invalid {
		all, err = s.listUploads(ctx, prefix, types.EncodingTypeUrl)
	}
	if isDenied(err) {
		return nil, fmt.Errorf("%w: %w", features.ErrCannotListStaged, wrap(err, "list the uploads of %s", s.at))
	}
	if err == nil && len(all) == 0 {
		all = s.searchBucket(ctx, prefix)
	}
	return all, wrap(err, "list the uploads of %s", s.at)
}

// ownUploads lists the uploads that can belong to this destination. The root of a table set has only
// test uploads. Those of a member in a directory such as table=orders would look like its partitions.
func (s *sink) ownUploads(ctx context.Context) ([]types.MultipartUpload, error) {
	if s.client.lists.Load() == listsByKey && !s.place.Passive { // the listing would be empty
		return nil, nil
	}
	if s.place.Tables != "" {
		return s.uploads(ctx, s.at.key(stage.Hidden+"/"))
	}
	if s.place.Under != "" && !s.place.Passive {
		return s.memberUploads(ctx)
	}
	return s.uploads(ctx, s.at.key(""))
}

func (s *sink) listUploads(ctx context.Context, prefix string, encoding types.EncodingType) (all []types.MultipartUpload, err error) {
	c := s.client
	in := &s3.ListMultipartUploadsInput{Bucket: aws.String(s.at.bucket), Prefix: &prefix, EncodingType: encoding,
		RequestPayer: c.payer(), ExpectedBucketOwner: optional(c.owner)}
	for {
		page, err := c.ListMultipartUploads(ctx, in)
		if in.UploadIdMarker != nil && isCode(err, "InvalidArgument") { // versitygw rejects the marker that it has returned
			in.UploadIdMarker = nil
			continue
		}
		if err != nil {
			return nil, err
		}
		err = decodeKey(page.NextKeyMarker, page.EncodingType)
		for _, u := range page.Uploads {
			err = errors.Join(err, decodeKey(u.Key, page.EncodingType))
		}
		all = append(all, page.Uploads...)
		if err != nil || !aws.ToBool(page.IsTruncated) {
			return all, err
		}
		if aws.ToString(page.NextKeyMarker) == aws.ToString(in.KeyMarker) && aws.ToString(page.NextUploadIdMarker) == aws.ToString(in.UploadIdMarker) {
			return nil, errors.New("the server's listing does not advance to the next page")
		}
		in.KeyMarker, in.UploadIdMarker = page.NextKeyMarker, page.NextUploadIdMarker
	}
}

// refusePrefix turns a server's rejection of a prefix that does not end in "/" into a refusal.
func refusePrefix(err error) error {
	if !isUnsupported(err) {
		return err
	}
	return fmt.Errorf("%w: the server cannot list by key prefix; use a general purpose bucket, not a directory bucket: %w", stage.ErrRefused, err)
}
