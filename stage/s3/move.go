package s3

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/clinkctl/clinkctl/stage/internal/blob"
)

// copyPartBytes is the most that one request copies. With 10,000 parts, it covers objects of 5 TB.
const copyPartBytes = 512 << 20

// Put writes a small object.
func (o sourceObjects) Put(ctx context.Context, key string, match blob.Version, data []byte, metadata map[string]string) error {
	c := o.client
	err := conditionally(match == blob.Absent, func(isConditional bool) error {
		in := &s3.PutObjectInput{Bucket: &o.bucket, Key: &key, Body: bytes.NewReader(data), Metadata: metadata, IfNoneMatch: absence(isConditional),
			ServerSideEncryption: types.ServerSideEncryption(c.sse), SSEKMSKeyId: optional(c.kmsKey),
			RequestPayer: c.payer(), ExpectedBucketOwner: optional(c.owner)}
		in.SSECustomerAlgorithm, in.SSECustomerKey, in.SSECustomerKeyMD5 = c.customer()
		_, err := c.PutObject(ctx, in)
		return err
	})
	return o.wrapConditional(err, "write", key)
}

// Delete is unconditional on a server that refuses the condition.
func (o sourceObjects) Delete(ctx context.Context, key string, match blob.Version) error {
	err := o.objects.Delete(ctx, key, match)
	switch {
	case isUnconditional(err):
		return o.objects.Delete(ctx, key, blob.Any)
	case isTaken(err):
		return blob.ErrPrecondition
	}
	return err
}

// Copy keeps the object's metadata and encryption.
func (o sourceObjects) Copy(ctx context.Context, from blob.Object, to string) error {
	return o.wrapConditional(o.copy(ctx, from, to, copyPartBytes), "copy", from.Key)
}

func (o sourceObjects) copy(ctx context.Context, from blob.Object, to string, partBytes int64) error {
	c := o.client
	head, err := o.head(ctx, from.Key, false)
	if err != nil {
		return err
	}
	if from.Size > partBytes {
		return o.copyInParts(ctx, from, head, to, partBytes)
	}

	return conditionally(true, func(isConditional bool) error {
		in := &s3.CopyObjectInput{Bucket: &o.bucket, Key: &to, IfNoneMatch: absence(isConditional),
			CopySource: o.copySource(from.Key), CopySourceIfMatch: new(string(from.Version)),
			ServerSideEncryption: head.ServerSideEncryption, SSEKMSKeyId: head.SSEKMSKeyId,
			RequestPayer: c.payer(), ExpectedBucketOwner: optional(c.owner)}
		in.SSECustomerAlgorithm, in.SSECustomerKey, in.SSECustomerKeyMD5 = c.customer()
		in.CopySourceSSECustomerAlgorithm, in.CopySourceSSECustomerKey, in.CopySourceSSECustomerKeyMD5 = c.customer()
		_, err := c.CopyObject(ctx, in)
		return err
	})
}

func (o sourceObjects) copyInParts(ctx context.Context, from blob.Object, head *s3.HeadObjectOutput, to string, partBytes int64) error {
	c := o.client
	create := &s3.CreateMultipartUploadInput{Bucket: &o.bucket, Key: &to,
		Metadata: head.Metadata, ContentType: head.ContentType, ContentEncoding: head.ContentEncoding,
		ServerSideEncryption: head.ServerSideEncryption, SSEKMSKeyId: head.SSEKMSKeyId,
		RequestPayer: c.payer(), ExpectedBucketOwner: optional(c.owner)}
	create.SSECustomerAlgorithm, create.SSECustomerKey, create.SSECustomerKeyMD5 = c.customer()
	upload, err := c.CreateMultipartUpload(ctx, create)
	if err != nil {
		return err
	}

	parts, err := o.copyParts(ctx, from, to, upload.UploadId, partBytes)
	if err == nil {
		err = conditionally(true, func(isConditional bool) error {
			in := &s3.CompleteMultipartUploadInput{Bucket: &o.bucket, Key: &to, UploadId: upload.UploadId, IfNoneMatch: absence(isConditional),
				MultipartUpload: &types.CompletedMultipartUpload{Parts: parts}, RequestPayer: c.payer(), ExpectedBucketOwner: optional(c.owner)}
			_, err := c.CompleteMultipartUpload(ctx, in)
			return err
		})
	}
	if err == nil {
		return nil
	}

	_, aborted := c.AbortMultipartUpload(context.WithoutCancel(ctx), &s3.AbortMultipartUploadInput{Bucket: &o.bucket, Key: &to,
		UploadId: upload.UploadId, RequestPayer: c.payer(), ExpectedBucketOwner: optional(c.owner)})
	return errors.Join(err, aborted)
}

func (o sourceObjects) copyParts(ctx context.Context, from blob.Object, to string, upload *string, partBytes int64) (parts []types.CompletedPart, _ error) {
	c := o.client
	for offset := int64(0); offset < from.Size; offset += partBytes {
		in := &s3.UploadPartCopyInput{Bucket: &o.bucket, Key: &to, UploadId: upload, PartNumber: new(int32(len(parts) + 1)),
			CopySource: o.copySource(from.Key), CopySourceIfMatch: new(string(from.Version)),
			CopySourceRange: new(fmt.Sprintf("bytes=%d-%d", offset, min(offset+partBytes, from.Size)-1)),
			RequestPayer:    c.payer(), ExpectedBucketOwner: optional(c.owner)}
		in.SSECustomerAlgorithm, in.SSECustomerKey, in.SSECustomerKeyMD5 = c.customer()
		in.CopySourceSSECustomerAlgorithm, in.CopySourceSSECustomerKey, in.CopySourceSSECustomerKeyMD5 = c.customer()

		out, err := c.UploadPartCopy(ctx, in)
		if err != nil {
			return nil, err
		}
		if out.CopyPartResult == nil {
			return nil, errors.New("the server returned no ETag for a part")
		}
		parts = append(parts, types.CompletedPart{PartNumber: in.PartNumber, ETag: out.CopyPartResult.ETag})
	}
	return parts, nil
}

// copySource encodes a key for the header that names what to copy.
func (o sourceObjects) copySource(key string) *string {
	return new(o.bucket + "/" + strings.NewReplacer("+", "%20", "%2F", "/").Replace(url.QueryEscape(key)))
}

// conditionally repeats a conditional request without its condition, if the server does not support that.
func conditionally(isConditional bool, send func(isConditional bool) error) error {
	err := send(isConditional)
	if isConditional && isUnconditional(err) {
		return send(false)
	}
	return err
}

func absence(isRequired bool) *string {
	if isRequired {
		return new("*")
	}
	return nil
}

func (o sourceObjects) wrapConditional(err error, action, key string) error {
	if isTaken(err) || isConflict(err) {
		return blob.ErrPrecondition
	}
	return o.wrap(err, action, key)
}
