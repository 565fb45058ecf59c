package blob

import (
	"context"
	"errors"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/batch"
)

// maxStrangers bounds the entries that a listing for a batch reads beyond one per directory.
const maxStrangers = 5000

var errCrowded = errors.New("the directory has too many other entries")

// plainName matches the names that every server lists as they were written, apart from their case.
var plainName = regexp.MustCompile(`^[\w.=-]+$`)

// IsUnused reports whether the directory is known to hold no object. The tables of a batch share one
// listing of their parent directory. Outside a batch, or if that listing fails, the answer is false.
func (d Directory) IsUnused(ctx context.Context) bool {
	unused, _ := batch.Do(ctx, d.objects, d.at.Key(""), d.findUnused) // the caller's own request reports errors
	return unused
}

func (d Directory) findUnused(ctx context.Context, prefixes []string) []batch.Result[bool] {
	results := make([]batch.Result[bool], len(prefixes))
	parent := CommonDirectory(prefixes)
	if slices.Contains(prefixes, parent) {
		return results
	}
	childOf := func(key string) string {
		name, _, _ := strings.Cut(strings.TrimPrefix(key, parent), "/")
		return strings.ToLower(name)
	}

	used := map[string]bool{}
	err := d.objects.List(ctx, Query{Prefix: parent, Shallow: true}, func(o Object) error {
		used[childOf(o.Key)] = true
		if len(used) > len(prefixes)+maxStrangers {
			return errCrowded
		}
		return nil
	})
	if err != nil {
		return batch.Failed[bool](len(prefixes), err)
	}

	for i, prefix := range prefixes {
		child := childOf(prefix)
		results[i].Value = plainName.MatchString(child) && !used[child]
	}
	return results
}

// CommonDirectory returns the longest prefix of all keys that is empty or ends in a slash.
func CommonDirectory(keys []string) string {
	common, _ := path.Split(keys[0])
	for _, key := range keys {
		for !strings.HasPrefix(key, common) {
			common, _ = path.Split(common[:len(common)-1])
		}
	}
	return common
}
