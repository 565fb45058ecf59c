package s3

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// RemoveHidden implements stage.Directory.
func (s *sink) RemoveHidden(ctx context.Context, name string) error {
	leave, err := s.Enter(ctx)
	if err != nil {
		return err
	}
	defer leave()
	if err := stage.CheckHidden(name); err != nil {
		return err
	}
	return s.purge(ctx, name)
}

// purge deletes an object and, if that is allowed, its versions and delete marker.
func (s *sink) purge(ctx context.Context, name string) error {
	c, key := s.client, s.at.key(name)
	remove := func(version *string) (*s3.DeleteObjectOutput, error) {
		return c.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &s.at.bucket, Key: &key, VersionId: version,
			RequestPayer: c.payer(), ExpectedBucketOwner: optional(c.owner)})
	}
	current, headErr := s.objects.head(ctx, key, false)
	for last := ""; headErr == nil && current.VersionId != nil && *current.VersionId != last; {
		last = *current.VersionId
		_, _ = remove(&last) // if the version stays, a delete marker hides it
		if current, headErr = s.objects.head(ctx, key, false); isAbsent(headErr) {
			return nil
		}
	}
	marker, err := remove(nil)
	if err == nil && isAbsent(headErr) && aws.ToBool(marker.DeleteMarker) {
		_, _ = remove(marker.VersionId) // a marker that stays hides nothing and is invisible
	}
	if isAbsent(err) {
		return nil
	}
	return wrap(err, "delete %s", key)
}

var scratchUpload = regexp.MustCompile(`^` + regexp.QuoteMeta(stage.Hidden) + `/(?:probe|doctor)-([^/]+)`)

// Garbage implements stage.Collector. It lists the test uploads of processes that were killed.
func (s *sink) Garbage(ctx context.Context) (found []stage.Found, err error) {
	uploads, err := s.uploads(ctx, s.at.key(stage.Hidden+"/"))
	for _, u := range uploads {
		name, _ := s.at.name(aws.ToString(u.Key))
		if m := scratchUpload.FindStringSubmatch(name); m != nil {
			if run, err := runstate.ParseToken(m[1]); err == nil && time.Since(run.Began()) > stage.ScratchAge {
				found = append(found, stage.Found{Run: run, Name: name, Since: run.Began()})
			}
		}
	}
	return found, err
}

// Collect implements stage.Collector.
func (s *sink) Collect(ctx context.Context, item stage.Found) error {
	uploads, err := s.uploads(ctx, s.at.key(item.Name))
	if err != nil {
		return err
	}
	return s.clearProbe(ctx, s.at.key(item.Name), uploads, "")
}

// searchBucket finds the uploads under a prefix on servers such as MinIO, which list only those of
// an exact key or of the whole bucket. That may be slow, so exports never do it.
func (s *sink) searchBucket(ctx context.Context, prefix string) []types.MultipartUpload {
	if !s.place.Passive || !s.client.custom {
		return nil
	}
	all, _ := s.listUploads(ctx, "", "") // a policy may allow only the prefix, whose answer then stands
	return slices.DeleteFunc(all, func(u types.MultipartUpload) bool { return !strings.HasPrefix(aws.ToString(u.Key), prefix) })
}

// Delete lets gc remove an object from the state.
func (s state) Delete(ctx context.Context, name string) error { return s.purge(ctx, name) }
