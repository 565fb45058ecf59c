package blob

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/stage"
)

// listedPerFile bounds a listing in which the wanted objects are sparse, and so cheaper to ask for singly.
const listedPerFile = 20

var errEnoughListed = errors.New("the listing has served its purpose")

// StatAll implements features.ListingStore. Some servers list other versions or times than they report
// for a single object, so it compares the first and the last file, and returns nil unless they agree.
func (s *Source) StatAll(ctx context.Context, urls []string) map[string]stage.Object {
	urls = slices.Sorted(slices.Values(urls))
	found := s.listBetween(ctx, urls)
	var samples []string
	for _, url := range urls {
		if _, ok := found[url]; ok {
			samples = append(samples[:min(len(samples), 1)], url)
		}
	}
	for _, url := range samples {
		o, err := s.Stat(ctx, url)
		if o.ModTime.Nanosecond() == 0 { // a header has whole seconds
			truncateTimes(found)
		}
		listed := found[url]
		if err != nil || o.Version != listed.Version || o.Size != listed.Size || !o.ModTime.Equal(listed.ModTime) {
			return nil
		}
	}
	return found
}

// listBetween lists the keys from the first to the last of some sorted URLs, and returns those among them.
func (s *Source) listBetween(ctx context.Context, urls []string) map[string]stage.Object {
	bucket, first, err := s.Locate(ctx, urls[0])
	root := strings.TrimSuffix(urls[0], first)
	last, sameBucket := strings.CutPrefix(urls[len(urls)-1], root)
	if err != nil || !sameBucket {
		return nil
	}
	q := Query{Prefix: first, From: withoutLastRune(first)}
	for !strings.HasPrefix(last, q.Prefix) {
		q.Prefix = withoutLastRune(q.Prefix)
	}
	found := make(map[string]stage.Object, len(urls))
	budget := listedPerFile * len(urls)
	_ = bucket.List(ctx, q, func(o Object) error { // the caller asks for whatever is missing
		stall.From(ctx).Advance()
		if i, wanted := slices.BinarySearch(urls, root+o.Key); wanted && o.Version != "" {
			o.Modified = o.Modified.UTC()
			found[urls[i]] = o.asFile(urls[i])
		}
		budget--
		if budget == 0 || o.Key >= last {
			return errEnoughListed
		}
		return nil
	})
	return found
}

func withoutLastRune(key string) string {
	_, size := utf8.DecodeLastRuneInString(key)
	return key[:len(key)-size]
}

func truncateTimes(objects map[string]stage.Object) {
	for url, o := range objects {
		o.ModTime = o.ModTime.Truncate(time.Second)
		objects[url] = o
	}
}
