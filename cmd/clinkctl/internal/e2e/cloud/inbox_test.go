//go:build integration && !slim

package cloud_test

import (
	"maps"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

func TestInbox(t *testing.T) {
	forEachService(t, func(t *testing.T, newBucket func(*testing.T) *bucket) {
		b, w := newBucket(t), harness.NewWorkspace(t)
		maps.Copy(w.Env, b.env)
		w.RunInbox(harness.InboxStore{URL: b.url,
			Write: func(name, text string) { b.put(name, []byte(text)) },
			Files: func() map[string][]byte {
				files := map[string][]byte{}
				for _, key := range b.keys("") {
					files[key] = b.get(key)
				}
				return files
			}}, w.Run)
	})
}
