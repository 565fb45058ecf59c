package local_test

import (
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/cli"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// kindFS reports a fixed file system type.
type kindFS struct {
	vfs.FS
	kind string
}

func (f kindFS) Kind(string) (string, error) { return f.kind, nil }

func TestEphemeralStateWarning(t *testing.T) {
	environ := harness.NewWorkspace(t).Environ
	t.Chdir("../../../../..")
	for kind, want := range map[string]string{"tmpfs": "in memory (tmpfs)", "overlay": "mount a volume or use --state sink", "ext4": ""} {
		w := production.Wiring()
		w.Environ = environ
		w.FS = kindFS{vfs.OS(), kind}

		var out, err strings.Builder
		code := cli.Main([]string{"plan", "--from", "configs/data/orders.csv", "--to", t.TempDir()}, w, cli.Streams{Out: &out, Err: &err})
		said := out.String() + err.String()
		if code != 0 || !strings.Contains(said, want) || want == "" && strings.Contains(said, "interrupted runs") {
			t.Errorf("plan on %s: exit %d\n%s", kind, code, said)
		}
	}
}
