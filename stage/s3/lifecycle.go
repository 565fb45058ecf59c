package s3

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

const day = 24 * time.Hour

// lifecycle returns the bucket's lifecycle rules and the reply's Server header. A server that does
// not implement the call has no rules.
func (s *sink) lifecycle(ctx context.Context) (rules []types.LifecycleRule, server string, err error) {
	in := &s3.GetBucketLifecycleConfigurationInput{Bucket: aws.String(s.at.bucket), ExpectedBucketOwner: optional(s.client.owner)}
	out, err := s.client.GetBucketLifecycleConfiguration(ctx, in, seeServer(&server))
	switch {
	case status(err) == http.StatusNotImplemented || isCode(err, "NoSuchLifecycleConfiguration", "NotImplemented", "MethodNotAllowed", "UnsupportedOperation"):
		return nil, server, nil
	case isAbsent(err): // Garage sends no error code
		return nil, server, nil
	case err != nil:
		return nil, server, err
	}
	for i, r := range out.Rules {
		if !movesSmallObjects(r, out.TransitionDefaultMinimumObjectSize) {
			out.Rules[i].Transitions = nil
		}
	}
	return out.Rules, server, nil
}

// movesSmallObjects reports whether a rule's transitions apply to objects below 128 KB, as commit
// records normally are. A size filter overrides the bucket's default.
func movesSmallObjects(r types.LifecycleRule, minimum types.TransitionDefaultMinimumObjectSize) bool {
	var above, below *int64
	if f := r.Filter; f != nil && f.And != nil {
		above, below = f.And.ObjectSizeGreaterThan, f.And.ObjectSizeLessThan
	} else if f != nil {
		above, below = f.ObjectSizeGreaterThan, f.ObjectSizeLessThan
	}
	if above == nil && below == nil {
		return minimum != types.TransitionDefaultMinimumObjectSizeAllStorageClasses128k
	}
	return aws.ToInt64(above) < 128_000
}

// bucketRules is a result of lifecycle.
type bucketRules struct {
	rules  []types.LifecycleRule
	server string
	denied error
}

// sharedLifecycle is lifecycle with one request for all sinks of a client.
func (s *sink) sharedLifecycle(ctx context.Context) ([]types.LifecycleRule, string, error) {
	r, err := s.client.rules.Get(ctx, func() (r bucketRules, err error) {
		if r.rules, r.server, err = s.lifecycle(ctx); isDenied(err) {
			r.denied, err = err, nil
		}
		return r, err
	})
	return r.rules, r.server, cmp.Or(err, r.denied)
}

// shortest returns the shortest nonzero period of the enabled rules, and names its rule.
func shortest(rules []types.LifecycleRule, period func(types.LifecycleRule) time.Duration) (least time.Duration, by string) {
	for _, r := range rules {
		if d := period(r); r.Status == types.ExpirationStatusEnabled && d > 0 && (least == 0 || d < least) {
			least, by = d, fmt.Sprintf("the bucket's lifecycle rule %q", aws.ToString(r.ID))
		}
	}
	return least, by
}

// filterOf returns a rule's conditions, whichever of the API's three forms it uses.
func filterOf(r types.LifecycleRule) (prefix string, tagged bool) {
	switch f := r.Filter; {
	case f != nil && f.And != nil:
		return aws.ToString(f.And.Prefix), len(f.And.Tags) > 0
	case f != nil:
		return aws.ToString(f.Prefix), f.Tag != nil && aws.ToString(f.Tag.Key) != ""
	}
	return aws.ToString(r.Prefix), false //lint:ignore SA1019 older rules use this field
}

// overlap reports whether some key starts with both prefixes.
func overlap(a, b string) bool { return strings.HasPrefix(a, b) || strings.HasPrefix(b, a) }

// abortsAfter returns the age at which a rule aborts this destination's uploads, or 0.
func (s *sink) abortsAfter(r types.LifecycleRule) time.Duration {
	if prefix, _ := filterOf(r); r.AbortIncompleteMultipartUpload == nil || !s.mayUploadTo(prefix) {
		return 0
	}
	return time.Duration(aws.ToInt32(r.AbortIncompleteMultipartUpload.DaysAfterInitiation)) * day
}

// mayUploadTo reports whether the key of an output file can start with prefix.
func (s *sink) mayUploadTo(prefix string) bool {
	if s.place.File != "" {
		return strings.HasPrefix(s.at.key(s.place.File), prefix)
	}
	below, ok := s.at.name(prefix)
	first, _, whole := strings.Cut(below, "/")
	// A partition directory is column=value, and a prefix can end inside the column's name.
	return overlap(s.at.key("sub"), prefix) || ok && (!whole || strings.Contains(first, "="))
}

// expiry returns the age at which internal objects whose names start with name are deleted, or 0.
// Those objects have no tags. Their sizes vary, so a size condition is assumed to match.
func (s *sink) expiry(rules []types.LifecycleRule, name string) (time.Duration, string) {
	return shortest(rules, func(r types.LifecycleRule) time.Duration {
		switch prefix, tagged := filterOf(r); {
		case r.Expiration == nil || tagged || !overlap(s.at.key(name), prefix):
			return 0
		case !aws.ToTime(r.Expiration.Date).IsZero(): // once the date has passed, the rule runs daily
			return max(r.Expiration.Date.Sub(s.env.Now()).Truncate(day), day)
		}
		return time.Duration(aws.ToInt32(r.Expiration.Days)) * day
	})
}

// archival is expiry for transitions to a storage class that cannot be read without a restore.
func (s *sink) archival(rules []types.LifecycleRule, name string) (time.Duration, string) {
	return shortest(rules, func(r types.LifecycleRule) (least time.Duration) {
		if prefix, tagged := filterOf(r); tagged || !overlap(s.at.key(name), prefix) {
			return 0
		}
		for _, t := range r.Transitions {
			if t.StorageClass != types.TransitionStorageClassGlacier && t.StorageClass != types.TransitionStorageClassDeepArchive {
				continue
			}
			untilDate := aws.ToTime(t.Date).Sub(s.env.Now()).Truncate(day)
			age := max(time.Duration(aws.ToInt32(t.Days))*day, untilDate, day)
			least = min(cmp.Or(least, age), age)
		}
		return least
	})
}

// Expiry returns the age at which a lifecycle rule deletes run state, or 0. It serves a warning
// only, so rules that cannot be read count as none.
func (s state) Expiry(ctx context.Context) (time.Duration, string) {
	rules, _, _ := s.lifecycle(ctx)
	return s.expiry(rules, "")
}
