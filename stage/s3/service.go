package s3

import (
	"context"
	"errors"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/stage"
)

// inDomain reports whether an endpoint URL's host is in one of the DNS domains.
func inDomain(endpoint string, domains ...string) bool {
	u, err := url.Parse(endpoint)
	return err == nil && slices.ContainsFunc(domains, func(domain string) bool {
		return strings.HasSuffix("."+strings.ToLower(u.Hostname()), "."+domain)
	})
}

// checkWritable rejects services that are known to lack what destinations and run state need.
func checkWritable(endpoint, bucket string) error {
	switch {
	case strings.HasSuffix(bucket, "--x-s3"):
		return errors.New("directory buckets (S3 Express) are not supported as a destination or for state because they cannot list by key prefix; use a general purpose bucket")
	case inDomain(endpoint, "storage.googleapis.com"):
		return errors.New("the S3 API of Google Cloud Storage is not supported as a destination or for state because it does not apply If-None-Match to writes; use a gs:// URL instead")
	}
	return nil
}

// checkBackslash rejects a prefix with a backslash if the server does not list objects under it.
// SeaweedFS stores a backslash as a slash, which would hide the marks of committed keys.
func (s *sink) checkBackslash(ctx context.Context) error {
	if !strings.Contains(s.at.prefix, `\`) {
		return nil
	}
	names, err := s.Dir.List(ctx, stage.Hidden)
	if err == nil && !slices.Contains(names, path.Base(idNote)) {
		return stage.Refuse(errors.New("the server rewrites backslashes in object keys; use a prefix without them"))
	}
	return err
}
