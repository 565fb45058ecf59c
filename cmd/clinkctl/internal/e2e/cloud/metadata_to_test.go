//go:build integration && long && !slim

package cloud_test

import (
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

func TestMetadataTo(t *testing.T) {
	forEachService(t, func(t *testing.T, newBucket func(*testing.T) *bucket) {
		b := newBucket(t)
		harness.SplitStore{Workspace: harness.NewWorkspace(t), To: b.url, Settings: "metadata_to: " + newBucket(t).url,
			Files: func() map[string][]byte {
				files := map[string][]byte{}
				for _, key := range b.keys("") {
					files[key] = b.get(key)
				}
				return files
			}}.Exercise()
	})
}
