package s3

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/blob"
)

// newDestination adapts the sink's calls and errors to those of package blob.
func (s *sink) newDestination() *blob.Destination {
	dir := blob.NewDirectory(s.objects, blob.Address{Scheme: scheme, Bucket: s.at.bucket, Prefix: s.at.prefix})
	history := &blob.History{URL: s.at.String(), Backend: scheme, ID: s.place.ID, Get: dir.Cached(s.get), List: dir.List, Stat: dir.Stat, IsUnused: dir.IsUnused,
		Create: func(ctx context.Context, name string, data []byte) error {
			err := s.put(ctx, name, data)
			if isDenied(err) {
				return &blob.Error{Kind: errors.Join(fs.ErrPermission, err), Message: err.Error()}
			}
			return err
		},
		Open: func(ctx context.Context, name string, etag blob.Version) (io.ReadCloser, error) {
			return newSource(s.env, s.client).Open(ctx, s.at.String()+"/"+name, string(etag), 0)
		}}
	return &blob.Destination{Dir: dir, History: history, Reserved: []string{probePrefix}}
}

// renewID rewrites the ID object if a lifecycle rule would delete it. Expiration counts from an
// object's creation, so the ID would otherwise expire before the marks and runs that depend on it.
// The write is conditional because a bucket policy may require that.
//
// Failure does not stop the export: the ID stays as it was, and OpenID recovers an expired one.
func (s *sink) renewID(ctx context.Context) {
	if !s.expiring.Load() {
		return
	}
	if current, err := s.objects.head(ctx, s.at.key(idNote), false); err == nil {
		_ = s.rewriteID(ctx, current)
	}
}

// rewriteID replaces the current ID object by one with the same content and a token.
func (s *sink) rewriteID(ctx context.Context, current *s3.HeadObjectOutput) error {
	if id, err := s.History.ReadID(ctx); err != nil || id != s.id {
		return cmp.Or(err, stage.ErrElsewhere)
	}
	in := s.putInput(s.at.key(idNote), cmp.Or(current.Metadata[metaToken], s.id), []byte(s.id+"\n"))
	in.IfMatch = current.ETag
	_, err := s.client.PutObject(ctx, in)
	if isTaken(err) { // Ceph matches only an ETag without quotes
		in = s.putInput(*in.Key, in.Metadata[metaToken], []byte(s.id+"\n"))
		in.IfMatch = new(strings.Trim(aws.ToString(current.ETag), `"`))
		_, err = s.client.PutObject(ctx, in)
	}
	if isUnconditional(err) {
		err = s.putObject(ctx, *in.Key, in.Metadata[metaToken], []byte(s.id+"\n"), false)
	}
	if isTaken(err) || isConflict(err) { // another process has rewritten it
		return nil
	}
	return wrap(err, "rewrite %s", *in.Key)
}
