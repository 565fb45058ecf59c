package s3

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/blob"
)

// maxNote bounds what is read of a note, in bytes.
const maxNote = 1 << 30

// PutNote makes a note if its key is free.
func (s *sink) PutNote(ctx context.Context, name string, data []byte) error {
	leave, err := s.Enter(ctx)
	if err != nil {
		return err
	}
	defer leave()
	if err := stage.CheckNote(name, s.Reserved...); err != nil {
		return err
	}
	if err := s.put(ctx, name, data); err != nil {
		return err
	}
	s.renewID(ctx)
	return nil
}

// put makes an object if its key is free: fs.ErrExist if it is not. Whether a put that was not answered has happened is
// looked at: our object shows the token that it was put with.
func (s *sink) put(ctx context.Context, name string, data []byte) error {
	token, err := s.token()
	if err != nil {
		return err
	}
	key := s.at.key(name)
	err = s.putObject(ctx, key, token, data, true)
	if isUnconditional(err) && s.place.DataOnly { // the name is unique, or its content does not matter
		err = s.putObject(ctx, key, token, data, false)
	}
	if err == nil {
		return nil
	}
	if isUnconditional(err) {
		return fmt.Errorf("%w: the server does not support conditional writes (If-None-Match); %s: %w", stage.ErrRefused, adviceUnconditional, short(err))
	}
	out, lookErr := s.objects.head(ctx, key, false)
	switch {
	case lookErr == nil && out.Metadata[metaToken] == token:
		return nil
	case lookErr == nil && isTaken(err):
		return &fs.PathError{Op: "put", Path: key, Err: fs.ErrExist}
	case lookErr == nil:
		return errors.Join(wrap(err, "put %s", key), &fs.PathError{Op: "put", Path: key, Err: fs.ErrExist})
	case isAbsent(lookErr):
		return wrap(err, "put %s", key)
	}
	return errors.Join(wrap(err, "put %s", key), wrap(lookErr, "stat %s", key))
}

// putObject puts an object, if its key is free where that is asked for.
func (s *sink) putObject(ctx context.Context, key, token string, data []byte, absent bool) error {
	conflicts := s.settling()
	conflicts.Retryable = isConflict
	return conflicts.Do(ctx, func() error {
		in := s.putInput(key, token, data)
		if absent {
			in.IfNoneMatch = aws.String("*")
		}
		_, err := s.client.PutObject(ctx, in)
		return err
	})
}

func (s *sink) putInput(key, token string, data []byte) *s3.PutObjectInput {
	c := s.client
	in := &s3.PutObjectInput{Bucket: aws.String(s.at.bucket), Key: aws.String(key), Body: bytes.NewReader(data), ContentLength: aws.Int64(int64(len(data))),
		Metadata: map[string]string{metaToken: token}, ContentType: aws.String(blob.ContentType("", path.Ext(key))),
		ServerSideEncryption: types.ServerSideEncryption(c.sse), SSEKMSKeyId: optional(c.kmsKey), ACL: types.ObjectCannedACL(c.acl),
		RequestPayer: c.payer(), ExpectedBucketOwner: optional(c.owner)}
	in.SSECustomerAlgorithm, in.SSECustomerKey, in.SSECustomerKeyMD5 = c.customer()
	in.ContentMD5 = c.contentMD5(s.checksum, data)
	if h := s.checksum.new(); h != nil {
		_, _ = h.Write(data) // cannot fail
		s.checksum.onPut(in, encode(h))
	}
	return in
}

func (s *sink) get(ctx context.Context, name string) (data []byte, err error) {
	c, key := s.client, s.at.key(name)
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	out, err := c.GetObject(ctx, s.objects.getInput(key))
	if err != nil {
		return nil, s.objects.wrap(err, "get", key)
	}
	defer func() { err = errors.Join(err, out.Body.Close()) }()
	if aws.ToString(out.ETag) == `""` && aws.ToInt64(out.ContentLength) == 0 { // SeaweedFS answers so for a folder
		return nil, &fs.PathError{Op: "get", Path: key, Err: fs.ErrNotExist}
	}
	if name == idNote && out.Expiration != nil {
		s.expiring.Store(true)
	}
	data, err = io.ReadAll(io.LimitReader(out.Body, maxNote))
	if err == nil && int64(len(data)) != aws.ToInt64(out.ContentLength) {
		err = fmt.Errorf("get %s: received %d of %d bytes", key, len(data), aws.ToInt64(out.ContentLength))
	}
	return data, err
}
