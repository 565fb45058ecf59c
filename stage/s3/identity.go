package s3

import (
	"context"
	"errors"
	"io"
	"io/fs"

	"github.com/clinkctl/clinkctl/stage/internal/blob"
)

// newDestination adapts the sink's calls and errors to those of package blob.
func (s *sink) newDestination() *blob.Destination {
	dir := blob.NewDirectory(s.objects, blob.Address{Scheme: scheme, Bucket: s.at.bucket, Prefix: s.at.prefix})
	history := &blob.History{URL: s.at.String(), Backend: scheme, Get: s.get, List: dir.List, Stat: dir.Stat,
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
	key := s.at.key(idNote)
	current, err := s.objects.head(ctx, key, false)
	if err != nil {
		return
	}
	if id, err := s.History.ReadID(ctx); err != nil || id != s.id {
		return
	}
	in := s.putInput(key, current.Metadata[metaToken], []byte(s.id+"\n"))
	in.IfMatch = current.ETag
	_, _ = s.client.PutObject(ctx, in)
}
