package s3

import (
	"context"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/blob"
)

// Found gives the open uploads whose keys are names of artifacts, of any run. Stores that list uploads of an exact key only
// show none.
func (s *sink) Found(ctx context.Context) ([]stage.Found, error) {
	leave, err := s.Enter(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	uploads, err := s.ownUploads(ctx)
	if err != nil {
		return nil, err
	}
	var all []stage.Found
	for _, u := range uploads {
		name, ok := s.at.name(aws.ToString(u.Key))
		run := runOf(name)
		if !ok || run == "" {
			continue
		}
		f := stage.Found{Run: run, Name: name, Since: aws.ToTime(u.Initiated).UTC()}
		pages := s3.NewListPartsPaginator(s.client, s.client.listParts(s.at.bucket, aws.ToString(u.Key), aws.ToString(u.UploadId)))
		for pages.HasMorePages() {
			page, err := pages.NextPage(ctx)
			if isNoUpload(err) { // it has ended meanwhile
				break
			}
			if err != nil {
				return nil, wrap(err, "list the parts of %s", name)
			}
			f.Parts += len(page.Parts)
			for _, p := range page.Parts {
				f.Bytes += aws.ToInt64(p.Size)
			}
		}
		all = append(all, f)
	}
	return all, nil
}

// Manifests gives the notes that are manifests, or say that a run is being forgotten.
func (s *sink) Manifests(ctx context.Context) ([]string, error) {
	leave, err := s.Enter(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()

	return blob.Manifests(ctx, s.Dir, s.place, s.id, "")
}

// Marks gives the names of the key marks that are there.
func (s *sink) Marks(ctx context.Context) ([]string, error) {
	leave, err := s.Enter(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	names, err := s.Dir.List(ctx, stage.Hidden)
	if err != nil {
		return nil, err
	}
	return stage.Marks(names), nil
}

// MarksWithPrefix implements stage.MarkLister.
func (s *sink) MarksWithPrefix(ctx context.Context, prefix string) ([]string, error) {
	leave, err := s.Enter(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	var names []string
	err = s.Dir.ListRecords(ctx, blob.Query{Prefix: s.at.key(prefix), Shallow: true}, func(o blob.Object) error {
		names = append(names, strings.TrimPrefix(o.Key, s.at.key(stage.Hidden+"/")))
		return nil
	})
	if isUnsupported(err) { // the probe, which comes later, explains why such a bucket is rejected
		if names, err = s.Dir.List(ctx, stage.Hidden); err != nil {
			return nil, err
		}
	}
	return slices.DeleteFunc(stage.Marks(names), func(name string) bool { return !strings.HasPrefix(name, prefix) }), err
}
