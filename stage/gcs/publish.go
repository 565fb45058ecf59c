//go:build !slim

package gcs

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"cloud.google.com/go/storage"
	"google.golang.org/api/googleapi"

	"github.com/clinkctl/clinkctl/stage/internal/blob"
)

// What is known about objects.move. The first answer, normally the probe's, is final, so that a run
// keeps the guarantee that it has reported.
const (
	moveUnknown int32 = iota
	moveWorks
	moveRefused
)

// Commit moves the staging object, so that no retry can publish it twice. It copies the object
// instead if the server refuses to move it, or if it was staged without its final attributes.
func (b *bucket) Commit(ctx context.Context, f blob.File, staging blob.Object, match blob.Version) (moved bool, _ error) {
	if !f.HasToken(staging) || b.move.Load() == moveRefused {
		return false, b.rewrite(ctx, f, staging, match)
	}
	_, err := b.object(staging.Key, staging.Version).Move(ctx, storage.MoveObjectDestination{Object: f.Key, Conditions: conditions(match)})
	if err == nil {
		b.move.CompareAndSwap(moveUnknown, moveWorks)
	} else if b.refusesMove(ctx, err, staging) {
		return false, b.rewrite(ctx, f, staging, match)
	}
	return err == nil, b.wrap(err, "publish", f.Key)
}

// refusesMove reports whether a failure means that the server lacks or denies the operation.
func (b *bucket) refusesMove(ctx context.Context, err error, staging blob.Object) bool {
	refusals := []int{http.StatusBadRequest, http.StatusForbidden, http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusNotImplemented}
	if reply, ok := errors.AsType[*googleapi.Error](err); !ok || !slices.Contains(refusals, reply.Code) {
		return false
	}
	// A 404 also follows a successful move, whose reply was lost or which another process sent.
	if now, err := b.Stat(ctx, staging.Key); err == nil && now.Version == staging.Version {
		b.move.CompareAndSwap(moveUnknown, moveRefused)
	}
	return b.move.Load() == moveRefused
}

// rewrite copies the generation that was verified. A rewrite to another storage class can take
// several requests; the object appears with the last.
func (b *bucket) rewrite(ctx context.Context, f blob.File, staging blob.Object, match blob.Version) error {
	c := b.object(f.Key, match).CopierFrom(b.object(staging.Key, staging.Version))
	b.setOutputAttrs(&c.ObjectAttrs, f)
	c.DestinationKMSKeyName = b.kmsKey
	_, err := c.Run(ctx)
	return b.wrap(err, "publish", f.Key)
}

func (b *bucket) setOutputAttrs(a *storage.ObjectAttrs, f blob.File) {
	a.Metadata, a.StorageClass = f.Metadata, b.class
	a.ContentType = f.ContentType
	a.ContentEncoding = b.ContentEncoding
	a.CacheControl = b.CacheControl
}

func (b *bucket) Traits() blob.Traits {
	return blob.Traits{Copies: b.move.Load() == moveRefused, EnforcesPreconditions: isGoogle(b.endpoint)}
}

// isGoogle includes regional and Private Service Connect endpoints.
func isGoogle(endpoint string) bool {
	u, err := url.Parse(endpoint)
	return err == nil && strings.HasSuffix(strings.ToLower(u.Hostname()), ".googleapis.com")
}
