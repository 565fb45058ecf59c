//go:build !slim

package gcs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"path"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"cloud.google.com/go/storage"
	"google.golang.org/api/googleapi"
	"google.golang.org/api/iterator"

	"github.com/clinkctl/clinkctl/internal/connector/clientpool"
	"github.com/clinkctl/clinkctl/stage/internal/blob"
)

// bucket implements blob.Bucket. Versions are generations.
type bucket struct {
	settings
	handle *storage.BucketHandle
	rules  clientpool.Memo[bucketRules]
	move   atomic.Int32
}

func (b *bucket) object(key string, match blob.Version) *storage.ObjectHandle {
	if c := conditions(match); c != nil {
		return b.handle.Object(key).If(*c)
	}
	return b.handle.Object(key)
}

func conditions(match blob.Version) *storage.Conditions {
	switch match {
	case blob.Any:
		return nil
	case blob.Absent:
		return &storage.Conditions{DoesNotExist: true}
	}
	generation, _ := strconv.ParseInt(string(match), 10, 64) // the SDK rejects 0
	return &storage.Conditions{GenerationMatch: generation}
}

func describe(a *storage.ObjectAttrs) blob.Object {
	generation := strconv.FormatInt(a.Generation, 10)
	// Updated would also change with the metadata or the storage class.
	return blob.Object{Key: cmp.Or(a.Name, a.Prefix), Size: a.Size, Modified: a.Created.UTC(), Metadata: a.Metadata,
		Version: blob.Version(generation), VersionID: generation, Checksum: formatCRC(a.CRC32C)}
}

func formatCRC(crc uint32) string { return fmt.Sprintf("crc32c:%08x", crc) }

func updateCRC(crc uint32, data []byte) uint32 {
	return crc32.Update(crc, crc32.MakeTable(crc32.Castagnoli), data)
}

func (b *bucket) Stat(ctx context.Context, key string) (blob.Object, error) {
	attrs, err := b.handle.Object(key).Attrs(ctx)
	if err != nil {
		return blob.Object{}, b.wrap(err, "stat", key)
	}
	return describe(attrs), nil
}

func (b *bucket) Get(ctx context.Context, key string, match blob.Version, offset, length int64) (io.ReadCloser, error) {
	r, err := b.object(key, match).NewRangeReader(ctx, offset, length)
	if err != nil {
		return nil, b.wrap(err, "read", key)
	}
	return r, nil
}

// newWriter starts the upload of an internal object. Such objects are short-lived or often read, and
// colder storage classes charge for both.
func (b *bucket) newWriter(ctx context.Context, key string, match blob.Version, metadata map[string]string) *storage.Writer {
	w := b.object(key, match).NewWriter(ctx)
	w.ChunkSize = googleapi.MinUploadChunkSize
	w.ChunkRetryDeadline = b.Timeout * time.Duration(b.Retries)
	w.Metadata = metadata
	w.KMSKeyName = b.kmsKey
	w.StorageClass = "STANDARD"
	w.ContentType = blob.ContentType("", path.Ext(key))
	w.CacheControl = "no-store" // GCS caches the objects of a public bucket for an hour
	return w
}

// chunkSize sizes the SDK's buffer. An object that is smaller than a chunk takes one request.
func (b *bucket) chunkSize(firstPart []byte) int { return min(len(firstPart)+1, int(b.PartSize)) }

func (b *bucket) Put(ctx context.Context, key string, match blob.Version, data []byte, metadata map[string]string) error {
	w := b.newWriter(ctx, key, match, metadata)
	w.ChunkSize = b.chunkSize(data)
	w.CRC32C, w.SendCRC32C = updateCRC(0, data), true
	_, err := w.Write(data)
	return b.wrap(cmp.Or(w.Close(), err), "write", key)
}

func (b *bucket) Copy(ctx context.Context, from blob.Object, to string) error {
	c := b.object(to, blob.Absent).CopierFrom(b.object(from.Key, from.Version))
	c.DestinationKMSKeyName = b.kmsKey
	_, err := c.Run(ctx)
	return b.wrap(err, "copy", from.Key)
}

func (b *bucket) Delete(ctx context.Context, key string, match blob.Version) error {
	return b.wrap(b.object(key, match).Delete(ctx), "delete", key)
}

func (b *bucket) List(ctx context.Context, q blob.Query, visit func(blob.Object) error) error {
	query := &storage.Query{Prefix: q.Prefix, StartOffset: q.From, Projection: storage.ProjectionNoACL}
	if q.Shallow {
		query.Delimiter = "/"
	}
	for objects := b.handle.Objects(ctx, query); ; {
		attrs, err := objects.Next()
		if errors.Is(err, iterator.Done) {
			return nil
		} else if err != nil {
			return b.wrap(err, "list", q.Prefix)
		}
		if err := visit(describe(attrs)); err != nil {
			return err
		}
	}
}

// Upload gives the staging object the attributes of the final one, because a move cannot change them.
func (b *bucket) Upload(ctx context.Context, f blob.File) blob.Upload {
	w := b.newWriter(ctx, f.StagingKey, blob.Any, f.StagingMetadata)
	if b.move.Load() != moveRefused {
		f.Metadata = maps.Clone(f.Metadata)
		maps.Copy(f.Metadata, f.StagingMetadata)
		b.setOutputAttrs(&w.ObjectAttrs, f)
	}
	return &upload{bucket: b, writer: w}
}

// upload is a resumable upload of a staging object.
type upload struct {
	bucket *bucket
	writer *storage.Writer
	crc    uint32
}

func (u *upload) Part(_ context.Context, index int, data []byte) error {
	if index == 0 {
		u.writer.ChunkSize = u.bucket.chunkSize(data)
	}
	u.crc = updateCRC(u.crc, data)
	_, err := u.writer.Write(data)
	return u.bucket.wrap(err, "upload", u.writer.Name)
}

func (u *upload) Finish(_ context.Context, size int64) (string, error) {
	want := blob.File{Size: size, Checksum: formatCRC(u.crc)}
	err := u.writer.Close()
	if err == nil {
		if damage := want.Damage(describe(u.writer.Attrs())); damage != "" {
			err = fmt.Errorf("corrupted in transit: the object %s", damage)
		}
	}
	return want.Checksum, u.bucket.wrap(err, "upload", u.writer.Name)
}

func (b *bucket) Staged(ctx context.Context, f blob.File) (blob.Staging, error) {
	o, err := b.Stat(ctx, f.StagingKey)
	return blob.Staging{Object: o, Damage: f.Damage(o)}, err
}

// wrap classifies an SDK error and adds advice.
func (b *bucket) wrap(err error, action, key string) error {
	if err == nil {
		return nil
	}
	var kind error
	status, text := 0, err.Error()
	if reply, ok := errors.AsType[*googleapi.Error](err); ok {
		status, text = reply.Code, fmt.Sprintf("%d %s", reply.Code, cmp.Or(reply.Message, http.StatusText(reply.Code)))
	}
	switch {
	case errors.Is(err, storage.ErrBucketNotExist),
		status == http.StatusNotFound && (action == "write" || strings.Contains(err.Error(), "specified bucket does not exist")):
		kind, text = blob.ErrNoBucket, "the bucket does not exist; create it or correct its name"
	case errors.Is(err, storage.ErrObjectNotExist):
		kind, text = fs.ErrNotExist, "the object does not exist"
	case status == http.StatusPreconditionFailed:
		kind = blob.ErrPrecondition
	case status == http.StatusUnauthorized:
		kind, text = fs.ErrPermission, "the credentials are missing, invalid or expired; renew them and retry: "+text
	case status == http.StatusForbidden:
		kind, text = fs.ErrPermission, "access denied; grant roles/storage.objectUser on the bucket (objectViewer for a source), and check its retention policy: "+text
	}
	return blob.RequestError(err, kind, fmt.Sprintf("%s gs://%s/%s: %s", action, b.handle.BucketName(), key, text))
}
