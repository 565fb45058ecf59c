//go:build integration

package hdfs_test

import (
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

func TestManyTables(t *testing.T) {
	t.Parallel()
	h := newRealHDFS(t)
	for scheme, host := range map[string]string{"hdfs": h.node, "webhdfs": h.web} {
		t.Run(scheme, func(t *testing.T) {
			t.Parallel()
			w, dir := harness.NewWorkspace(t), h.root+"/"+scheme
			w.ExportShop(harness.TableStore{To: scheme + "://" + host + dir,
				Call: func(command string, flags ...string) harness.Result {
					return w.Call(nativeWiring(), append([]string{command, "--set", "sinks.0." + scheme + ".user=root"}, flags...)...)
				},
				Files: func() map[string][]byte {
					files := map[string][]byte{}
					for name, data := range (&realTree{t, h.client, h.web, dir}).Files() {
						files[strings.TrimPrefix(name, dir+"/")] = data
					}
					return files
				}})
		})
	}
}
