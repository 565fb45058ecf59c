//go:build integration

package hdfs_test

import (
	"crypto/rand"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/hdfs"
	"github.com/clinkctl/clinkctl/stage/webhdfs"
)

func TestOutageLaws(t *testing.T) {
	t.Parallel()
	cluster := newRealHDFS(t)
	locate := func(scheme string) func(string) (string, map[string]any) {
		return func(address string) (string, map[string]any) {
			return scheme + "://" + address + cluster.root, map[string]any{"user": "root"}
		}
	}

	t.Run("hdfs", func(t *testing.T) {
		backend := func(sleep harness.SleepFunc) stage.Backend {
			return hdfs.Backend(hdfs.Env{Random: rand.Reader, Sleep: sleep})
		}
		harness.OutageLaws(t, harness.RemoteStore{Server: cluster.node, Backend: backend, Locate: locate("hdfs")})
	})
	t.Run("webhdfs", func(t *testing.T) {
		backend := func(sleep harness.SleepFunc) stage.Backend {
			return webhdfs.Backend(webhdfs.Env{Random: rand.Reader, Sleep: sleep})
		}
		harness.OutageLaws(t, harness.RemoteStore{Server: cluster.web, Backend: backend, Locate: locate("webhdfs")})
	})
}
