//go:build integration && !slim

package cloud_test

import (
	"crypto/rand"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/azure"
	"github.com/clinkctl/clinkctl/stage/gcs"
)

func TestOutageLaws(t *testing.T) {
	forEachService(t, func(t *testing.T, newBucket func(*testing.T) *bucket) {
		b := newBucket(t)
		harness.OutageLaws(t, harness.RemoteStore{
			Server: strings.TrimPrefix(b.server, "http://"),
			Backend: func(sleep harness.SleepFunc) stage.Backend {
				if strings.HasPrefix(b.url, "gs:") {
					return gcs.Backend(gcs.Env{Random: rand.Reader, Now: time.Now, Sleep: sleep})
				}
				return azure.Backend(azure.Env{Random: rand.Reader, Now: time.Now, Sleep: sleep})
			},
			Locate: func(address string) (string, map[string]any) { return b.url, b.options("http://" + address) },
		})
	})
}
