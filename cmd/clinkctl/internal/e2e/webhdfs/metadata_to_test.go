package webhdfs_test

import (
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

func TestMetadataTo(t *testing.T) {
	t.Parallel()
	w := newHDFSWorld(t)
	server := "webhdfs://" + w.host()
	harness.SplitStore{Workspace: w.Workspace, To: server + "/lake", Settings: "metadata_to: '" + server + "/records'",
		Files: func() map[string][]byte {
			files := map[string][]byte{}
			for name, data := range w.Tree.Files() {
				if name, ok := strings.CutPrefix(name, "/lake/"); ok {
					files[name] = data
				}
			}
			return files
		}}.Exercise()
}
