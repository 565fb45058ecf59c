//go:build integration

package chains_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// TestReleaseAlternates lets a released binary and this one take turns on one state and two sinks.
func TestReleaseAlternates(t *testing.T) {
	t.Parallel()
	harness.EachRelease(t, harness.Slim, func(t *testing.T, release harness.Release) {
		w := harness.NewWorkspace(t)
		const sinks = "\nsinks: [{to: '%[1]s/%[2]s/a'}, {to: '%[1]s/%[2]s/b'}]\n"
		w.WriteFile("new.yaml", fmt.Sprintf("source: {path: '%[1]s/in*.csv'}\nincremental: files"+sinks, w.Dir, "new"))
		w.WriteFile("keyed.yaml", fmt.Sprintf("source: {path: '%[1]s/in{key}.csv'}"+sinks, w.Dir, "keyed"))
		run := func(released bool, code int, job string, flags ...string) {
			t.Helper()
			start := func() {
				if r := w.Wait(w.Start("clinkctl", append([]string{"run", w.Path(job)}, flags...)...)); r.Code != code {
					t.Fatalf("released %t, %v: exit %d, want %d: %s", released, r.Args, r.Code, code, r.Err)
				}
			}
			if released {
				w.Using(release, start)
			} else {
				start()
			}
		}
		const nights = 6
		for night := range nights {
			w.WriteFile(fmt.Sprintf("in%d.csv", night), fmt.Sprintf("id\nrow%d\n", night))
			for _, released := range []bool{night%2 == 0, night%2 != 0} {
				run(released, 0, "new.yaml")
				run(released, 0, "keyed.yaml", "--key", fmt.Sprint(night))
				if night >= nights/2 {
					w.Env["CLINKCTL_STATE"] = t.TempDir()
				}
			}
		}
		run(false, 0, "new.yaml", "--from", w.Path("in*.csv*"), "--from-format", "csv")
		w.WriteFile("in-late.csv", "id\nlate\n")
		if release.Commit == harness.Version020 { // later releases follow a position that has moved
			run(true, 4, "new.yaml")
		}

		for _, dir := range []string{"new/a", "new/b", "keyed/a", "keyed/b"} {
			names, _ := filepath.Glob(w.Path(dir + "/*.csv")) // the pattern is valid
			var rows string
			for _, name := range names {
				text, err := os.ReadFile(name)
				if err != nil {
					t.Fatal(err)
				}
				rows += strings.TrimPrefix(string(text), "id\n")
			}
			for night := range nights {
				rows = strings.Replace(rows, fmt.Sprintf("row%d\n", night), "", 1)
			}
			if len(names) != nights || rows != "" {
				t.Errorf("%s has %d files and the extra rows %q", dir, len(names), rows)
			}
		}
	})
}
