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

// TestUpgradeContinuesJobs takes over an incremental and a keyed job of a release, each with two sinks.
func TestUpgradeContinuesJobs(t *testing.T) {
	t.Parallel()
	harness.EachRelease(t, harness.Slim, func(t *testing.T, release harness.Release) {
		t.Run("kept", func(t *testing.T) { continueJobs(t, release, false) })
		t.Run("lost", func(t *testing.T) { continueJobs(t, release, true) })
	})
}

func continueJobs(t *testing.T, release harness.Release, losesState bool) {
	const nights = 4
	const sinks = "\nsinks: [{to: '%[1]s/%[2]s/a'}, {to: '%[1]s/%[2]s/b'}]\n"
	w := harness.NewWorkspace(t)
	w.WriteFile("new.yaml", fmt.Sprintf("source: {path: '%[1]s/in*.csv'}\nincremental: files"+sinks, w.Dir, "new"))
	w.WriteFile("keyed.yaml", fmt.Sprintf("source: {path: '%[1]s/in{key}.csv'}"+sinks, w.Dir, "keyed"))

	run := func(job string, flags ...string) {
		t.Helper()
		w.Wait(w.Start("clinkctl", append([]string{"run", w.Path(job)}, flags...)...)).Exits(0, "")
	}
	export := func(night int) {
		run("new.yaml")
		run("keyed.yaml", "--key", fmt.Sprint(night))
	}

	// The release exports the first half of the nights. This build repeats each night, and exports the rest.
	for night := range nights / 2 {
		w.WriteFile(fmt.Sprintf("in%d.csv", night), fmt.Sprintf("id\nrow%d\n", night))
		w.Using(release, func() { export(night) })
	}
	for night := range nights {
		if losesState {
			w.Env["CLINKCTL_STATE"] = t.TempDir()
		}
		if night >= nights/2 {
			w.WriteFile(fmt.Sprintf("in%d.csv", night), fmt.Sprintf("id\nrow%d\n", night))
		}
		export(night)
	}
	run("new.yaml", "--from", w.Path("in*.csv*"), "--from-format", "csv") // the position moves to the new pattern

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
}
