//go:build integration && !slim

package cloud_test

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/stage"
)

func TestManyTables(t *testing.T) {
	forEachService(t, func(t *testing.T, newBucket func(*testing.T) *bucket) {
		b, w := newBucket(t), harness.NewWorkspace(t)
		w.ExportShop(harness.TableStore{To: b.url,
			Call: func(command string, flags ...string) harness.Result {
				return w.Call(production.Wiring(), append([]string{command}, flags...)...)
			},
			Files: func() map[string][]byte {
				files := map[string][]byte{}
				for _, key := range b.keys("") {
					if strings.HasSuffix(key, ".csv") {
						files[key] = b.get(key)
					}
				}
				return files
			}})
	})
}

func TestGCSMembersReadLifecycleRulesOnce(t *testing.T) {
	t.Parallel()
	b := newGCS(t)
	var reads atomic.Int64
	b.intercept()(func(r *http.Request, _ []byte, _ func()) int {
		if strings.HasSuffix(r.URL.Path, strings.TrimPrefix(b.url, "gs:/")) {
			reads.Add(1)
		}
		return 0
	})
	backend := b.backend()
	for _, table := range []string{"a", "b"} {
		at := b.place(table, nil)
		at.Under = b.url
		s, err := backend.Open(t.Context(), at, true)
		must(t, err)
		_, err = s.(stage.Limited).Limits(t.Context())
		must(t, err)
		must(t, s.Close())
	}
	if reads.Load() != 1 {
		t.Errorf("the rules were read %d times", reads.Load())
	}
}
