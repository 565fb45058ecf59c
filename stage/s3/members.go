package s3

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/concurrent"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage/internal/blob"
)

// The directories of a table set share a client, and with it the requests that concern the bucket.

// probeMember tests the server once for all tables of a set. Permissions can differ by prefix, so each
// other directory must accept a write. Opening it has tested a read.
func (s *sink) probeMember(ctx context.Context, run runstate.Token) error {
	if !s.place.DataOnly {
		_, err := s.client.probedCondition.Do(ctx, string(run), func() error { return s.probeCondition(ctx, run) })
		if err != nil {
			return err
		}
	}

	ran, err := s.client.probedUploads.Do(ctx, string(run), func() error {
		return concurrent.Do(
			func() error { return s.probeMetadata(ctx, run) },
			func() error { return s.probeAbsence(ctx, run) },
			func() error { return s.probeUpload(ctx, run) },
		)
	})
	if ran || s.History.CreatedID() {
		return err
	}
	return s.probeWrite(ctx, run)
}

// probeWrite tries to create the ID again. A server checks the permission before the condition, and
// one that ignores the condition stores the same content.
func (s *sink) probeWrite(ctx context.Context, run runstate.Token) error {
	in := s.putInput(s.at.key(idNote), s.id, []byte(s.id+"\n"))
	in.IfNoneMatch = aws.String("*")

	_, err := s.client.PutObject(ctx, in, s.client.closing)
	switch {
	case isTaken(err) || isConflict(err):
		return nil
	case isUnconditional(err):
		return s.probeUpload(ctx, run)
	}
	return wrap(err, "test a write")
}

// closing keeps a request's connection from being reused. MinIO closes it without notice after a
// failed condition, which would fail the next request.
func (c *client) closing(o *s3.Options) {
	if c.custom {
		o.HTTPClient = closingClient{o.HTTPClient}
	}
}

type closingClient struct{ next s3.HTTPClient }

func (c closingClient) Do(r *http.Request) (*http.Response, error) {
	r.Close = true
	return c.next.Do(r)
}

// memberUploads lists the uploads in a member's directory. The tables of a batch share one listing.
func (s *sink) memberUploads(ctx context.Context) ([]types.MultipartUpload, error) {
	prefix := s.at.key("")
	if s.client.lists.Load() == listsByPrefix {
		// A policy may allow only a listing of the member's own prefix.
		if uploads, err := batch.Do(ctx, s.objects, prefix, s.uploadsBelow); err == nil {
			return uploads, nil
		}
	}
	return s.uploads(ctx, prefix)
}

// errAlone means that a request has no other to share a listing with.
var errAlone = errors.New("the batch has one request")

// uploadsBelow lists the uploads in each of some directories.
func (s *sink) uploadsBelow(ctx context.Context, prefixes []string) []batch.Result[[]types.MultipartUpload] {
	if len(prefixes) == 1 {
		return batch.Failed[[]types.MultipartUpload](1, errAlone)
	}
	all, err := s.uploads(ctx, blob.CommonDirectory(prefixes))

	results := batch.Failed[[]types.MultipartUpload](len(prefixes), err)
	for i, prefix := range prefixes {
		for _, u := range all {
			if strings.HasPrefix(aws.ToString(u.Key), prefix) {
				results[i].Value = append(results[i].Value, u)
			}
		}
	}
	return results
}
