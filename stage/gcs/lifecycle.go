//go:build !slim

package gcs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"cloud.google.com/go/storage"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/blob"
)

const day = 24 * time.Hour

// Limits finds the lifecycle rules that delete staging objects and marks.
func (b *bucket) Limits(ctx context.Context, at blob.Address, now time.Time) (l stage.Limits, _ error) {
	attrs, err := b.rules.Get(ctx, func() (bucketRules, error) { return b.readRules(ctx) })
	if attrs.denied && b.Holds == 0 {
		return features.AssumedLimits(stage.UnreadRules{Backend: "gcs", Permission: "storage.buckets.get"}), nil
	}

	rules := attrs.Lifecycle.Rules
	l.Hold, l.HoldBy = lifetime(rules, at.Key(blob.StagingPrefix), "", cmp.Or(b.class, attrs.StorageClass), now)
	l.Expiry, l.ExpiryBy = lifetime(rules, at.Key(stage.Hidden+"/key-"), ".json", "STANDARD", now)
	return l, err
}

// bucketRules has a bucket's attributes, which are empty if the credentials may not read them.
type bucketRules struct {
	storage.BucketAttrs
	denied bool
}

func (b *bucket) readRules(ctx context.Context) (bucketRules, error) {
	attrs, err := b.handle.Attrs(ctx)
	switch err = b.wrap(err, "read the lifecycle rules of", ""); {
	case errors.Is(err, fs.ErrPermission):
		return bucketRules{denied: true}, nil
	case err != nil:
		return bucketRules{}, err
	}
	return bucketRules{BucketAttrs: *attrs}, nil
}

// lifetime returns the least age at which a rule may delete a new object with the given prefix and
// extension, in the given or the standard class, and names that rule. It returns 0 if no rule does.
func lifetime(rules []storage.LifecycleRule, prefix, ext, class string, now time.Time) (least time.Duration, by string) {
	// The age in days at which an object can be in each class.
	reached := map[string]int64{"STANDARD": 0, "REGIONAL": 0, "MULTI_REGIONAL": 0, class: 0}
	for _, r := range rules {
		if days, ok := reached[r.Action.StorageClass]; applies(r.Condition, prefix, ext, now) && (!ok || r.Condition.AgeInDays < days) {
			reached[r.Action.StorageClass] = r.Condition.AgeInDays
		}
	}
	for i, r := range rules {
		if r.Action.Type != storage.DeleteAction || !applies(r.Condition, prefix, ext, now) {
			continue
		}
		for class, days := range reached {
			age := max(time.Duration(max(days, r.Condition.AgeInDays))*day, time.Second)
			if anyOrEmpty(r.Condition.MatchesStorageClasses, func(c string) bool { return c == class }) && (least == 0 || age < least) {
				least, by = age, fmt.Sprintf("the bucket's lifecycle rule %d", i+1)
			}
		}
	}
	return least, by
}

// applies reports whether a condition can match a live object created now, without a custom time.
func applies(c storage.LifecycleCondition, prefix, ext string, now time.Time) bool {
	noncurrent := c.Liveness == storage.Archived || c.NumNewerVersions > 0 || c.DaysSinceNoncurrentTime > 0 || !c.NoncurrentTimeBefore.IsZero()
	customTime := c.DaysSinceCustomTime > 0 || !c.CustomTimeBefore.IsZero()
	return !noncurrent && !customTime && (c.CreatedBefore.IsZero() || c.CreatedBefore.After(now)) &&
		anyOrEmpty(c.MatchesPrefix, func(p string) bool { return strings.HasPrefix(prefix, p) || strings.HasPrefix(p, prefix) }) &&
		anyOrEmpty(c.MatchesSuffix, func(s string) bool { return strings.HasSuffix(ext, s) })
}

func anyOrEmpty(values []string, match func(string) bool) bool {
	return len(values) == 0 || slices.ContainsFunc(values, match)
}
