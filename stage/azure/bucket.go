//go:build !slim

package azure

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"path"
	"strings"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/streaming"
	azblob "github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/bloberror"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blockblob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"
	"github.com/minio/crc64nvme"

	"github.com/clinkctl/clinkctl/stage/internal/blob"
)

// bucket implements blob.Bucket for a container. Versions are ETags.
type bucket struct {
	settings
	name   string
	client *container.Client
}

// metaDirectory marks the empty blobs that stand for directories in a hierarchical namespace.
const metaDirectory = "hdi_isfolder"

func (b *bucket) blob(key string) *blockblob.Client { return b.client.NewBlockBlobClient(key) }

func (b *bucket) scope() *azblob.CPKScopeInfo {
	return &azblob.CPKScopeInfo{EncryptionScope: optional(b.encryptionScope)}
}

func (b *bucket) Stat(ctx context.Context, key string) (blob.Object, error) {
	p, err := b.blob(key).GetProperties(ctx, nil)
	if err != nil {
		return blob.Object{}, b.wrap(err, "stat", key)
	}
	o := blob.Object{Key: key, Size: value(p.ContentLength), Modified: value(p.LastModified).UTC(),
		Version: blob.Version(value(p.ETag)), VersionID: value(p.VersionID), Metadata: decodeMetadata(p.Metadata)}
	switch {
	case o.Metadata[metaDirectory] == "true":
		return blob.Object{}, &blob.Error{Kind: fs.ErrNotExist, Message: fmt.Sprintf("az://%s/%s is a directory", b.name, key)}
	case o.Version == "":
		return blob.Object{}, b.wrap(errors.New("the server returned no ETag; check the endpoint and any proxy"), "stat", key)
	}
	return o, nil
}

func (b *bucket) Get(ctx context.Context, key string, match blob.Version, offset, length int64) (io.ReadCloser, error) {
	r, err := b.blob(key).DownloadStream(ctx, &azblob.DownloadStreamOptions{
		Range: azblob.HTTPRange{Offset: offset, Count: max(length, 0)}, AccessConditions: conditions(match)})
	return r.Body, b.wrap(err, "read", key)
}

func (b *bucket) Put(ctx context.Context, key string, match blob.Version, data []byte, metadata map[string]string) error {
	_, err := b.blob(key).Upload(ctx, body(data), &blockblob.UploadOptions{
		HTTPHeaders: &azblob.HTTPHeaders{BlobContentType: new(blob.ContentType("", path.Ext(key)))},
		Metadata:    encodeMetadata(metadata), AccessConditions: conditions(match),
		TransactionalValidation: checksum(data), CPKScopeInfo: b.scope()})
	return b.wrap(err, "write", key)
}

// Copy waits for the server, which normally completes a copy within one account at once.
func (b *bucket) Copy(ctx context.Context, from blob.Object, to string) error {
	started, err := b.blob(to).StartCopyFromURL(ctx, b.blob(from.Key).URL(), &azblob.StartCopyFromURLOptions{
		SourceModifiedAccessConditions: &azblob.SourceModifiedAccessConditions{SourceIfMatch: new(azcore.ETag(from.Version))},
		AccessConditions:               conditions(blob.Absent)})

	status := value(started.CopyStatus)
	for err == nil && status == azblob.CopyStatusTypePending {
		time.Sleep(copyPause)
		var now azblob.GetPropertiesResponse
		now, err = b.blob(to).GetProperties(ctx, nil)
		status = value(now.CopyStatus)
	}

	if err == nil && status != azblob.CopyStatusTypeSuccess {
		err = fmt.Errorf("the copy has the status %q", status)
	}
	return b.wrap(err, "copy", from.Key)
}

const copyPause = 200 * time.Millisecond

func (b *bucket) Delete(ctx context.Context, key string, match blob.Version) error {
	_, err := b.blob(key).Delete(ctx, &azblob.DeleteOptions{AccessConditions: conditions(match)})
	return b.wrap(err, "delete", key)
}

func (b *bucket) List(ctx context.Context, q blob.Query, visit func(blob.Object) error) error {
	for marker := ""; ; {
		items, next, err := b.listPage(ctx, q, optional(marker))
		if err != nil {
			return b.wrap(err, "list", q.Prefix)
		}
		for _, item := range items {
			p := value(item.Properties)
			o := blob.Object{Key: value(item.Name), Size: value(p.ContentLength), Modified: value(p.LastModified).UTC(), Metadata: decodeMetadata(item.Metadata)}
			if o.Metadata[metaDirectory] == "true" {
				continue
			}
			if etag := strings.Trim(string(value(p.ETag)), `"`); etag != "" { // only a header has the quotes
				o.Version = blob.Version(`"` + etag + `"`)
			}
			if err := visit(o); err != nil {
				return err
			}
		}
		if marker = value(next); marker == "" {
			return nil
		}
	}
}

func (b *bucket) listPage(ctx context.Context, q blob.Query, marker *string) (items []*container.BlobItem, next *string, err error) {
	o := container.ListBlobsFlatOptions{Prefix: optional(q.Prefix), Marker: marker, Include: container.ListBlobsInclude{Metadata: true}}
	if !q.Shallow {
		page, err := b.client.NewListBlobsFlatPager(&o).NextPage(ctx)
		return value(page.Segment).BlobItems, page.NextMarker, err
	}
	page, err := b.client.NewListBlobsHierarchyPager("/", new(container.ListBlobsHierarchyOptions(o))).NextPage(ctx)
	segment := value(page.Segment)
	for _, prefix := range segment.BlobPrefixes {
		items = append(items, &container.BlobItem{Name: prefix.Name})
	}
	return append(items, segment.BlobItems...), page.NextMarker, err
}

// wrap classifies an SDK error and adds advice. It omits the reply's body, which can quote a signature.
func (b *bucket) wrap(err error, action, key string) error {
	if err == nil {
		return nil
	}
	var kind error
	status, text := 0, err.Error()
	if reply, ok := errors.AsType[*azcore.ResponseError](err); ok {
		status, text = reply.StatusCode, strings.TrimSpace(fmt.Sprintf("%d %s", reply.StatusCode, reply.ErrorCode))
		if id := reply.RawResponse.Header.Get("X-Ms-Request-Id"); id != "" {
			text += " (request " + id + ")"
		}
	}
	switch {
	case bloberror.HasCode(err, bloberror.ContainerNotFound):
		kind, text = blob.ErrNoBucket, "the container does not exist; create it or correct its name"
	case bloberror.HasCode(err, bloberror.BlobNotFound):
		kind, text = fs.ErrNotExist, "the blob does not exist"
	case bloberror.HasCode(err, bloberror.ConditionNotMet, bloberror.SourceConditionNotMet, bloberror.BlobAlreadyExists):
		kind = blob.ErrPrecondition
	case bloberror.HasCode(err, bloberror.BlobArchived):
		kind, text = blob.ErrArchived, "the blob is archived; rehydrate it first"
	case bloberror.HasCode(err, bloberror.InvalidHeaderValue, bloberror.UnsupportedHeader):
		text += rejectedHeader(err)
	case status == http.StatusUnauthorized || status == http.StatusForbidden:
		kind, text = fs.ErrPermission, "access denied; check the credentials and their expiry, the account's firewall, and the role Storage Blob Data Contributor (Reader for a source): "+text
	}
	return blob.RequestError(err, kind, fmt.Sprintf("%s az://%s/%s: %s", action, b.name, key, text))
}

func conditions(match blob.Version) *azblob.AccessConditions {
	c := azblob.ModifiedAccessConditions{IfMatch: optional(azcore.ETag(match))}
	if match == blob.Absent {
		c = azblob.ModifiedAccessConditions{IfNoneMatch: new(azcore.ETagAny)}
	}
	return &azblob.AccessConditions{ModifiedAccessConditions: &c}
}

func body(data []byte) io.ReadSeekCloser { return streaming.NopCloser(bytes.NewReader(data)) }

// checksum returns Azure's CRC64, which is CRC-64/NVME. The SDK would copy the data and use no SIMD.
func checksum(data []byte) azblob.TransferValidationType {
	return azblob.TransferValidationTypeCRC64(crc64nvme.Checksum(data))
}

func encodeMetadata(metadata map[string]string) map[string]*string {
	encoded := map[string]*string{}
	for k, v := range metadata {
		encoded[k] = &v
	}
	return encoded
}

func decodeMetadata(encoded map[string]*string) map[string]string {
	metadata := map[string]string{}
	for k, v := range encoded {
		metadata[strings.ToLower(k)] = value(v)
	}
	return metadata
}

func optional[T ~string](v T) *T {
	if v == "" {
		return nil
	}
	return &v
}

func value[T any](p *T) (v T) {
	if p != nil {
		v = *p
	}
	return v
}
