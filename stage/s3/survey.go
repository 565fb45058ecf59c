package s3

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/clinkctl/clinkctl/runstate"
)

// ListStaged implements features.Surveyor. A listed upload has not been completed, and no request
// removes some of its parts. The listing says nothing about the key, so it serves only for names
// that contain the run ID, which have no other writer.
func (s *sink) ListStaged(ctx context.Context, handles []runstate.Handle) map[runstate.HandleID]bool {
	leave, err := s.Enter(ctx)
	if err != nil {
		return nil
	}
	defer leave()
	uploads, err := s.uploadsFor(ctx, handles)
	if err != nil { // Inspect retries and reports it
		return nil
	}
	keys := make(map[string]string, len(uploads)) // by upload ID
	for _, u := range uploads {
		keys[aws.ToString(u.UploadId)] = aws.ToString(u.Key)
	}
	staged := map[runstate.HandleID]bool{}
	for _, h := range handles {
		if p, err := s.read(h); err == nil && h.As == "" && keys[p.Upload] == p.Key {
			staged[h.ID()] = true
			s.surveyed.Store(p.Upload, true)
		}
	}
	return staged
}

// uploadsFor returns a listing that covers the uploads of some handles, if the server has one.
func (s *sink) uploadsFor(ctx context.Context, handles []runstate.Handle) ([]types.MultipartUpload, error) {
	// MinIO still lists an upload whose completion was interrupted, although its parts are gone. Only
	// the owner of a cleaned directory, a table, knows that no completion was tried.
	if !s.place.Cleaned || s.client.lists.Load() != listsByKey {
		return s.ownUploads(ctx)
	}

	var keys []string
	for _, h := range handles {
		keys = append(keys, s.at.key(h.Final()))
	}
	return s.uploadsAt(ctx, keys)
}

// beforePublish is finalOf, without a request if the upload has just been listed.
func (s *sink) beforePublish(ctx context.Context, p promise) (sight, error) {
	if _, listed := s.surveyed.LoadAndDelete(p.Upload); listed {
		return absent, nil
	}
	return s.finalOf(ctx, p)
}
