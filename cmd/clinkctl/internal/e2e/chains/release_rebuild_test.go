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

// Sorting rows by partition and skipping row groups both move the ends of files and row groups. A run
// that a release decided must be rebuilt with them only if that release had them.
func TestReleaseRunIsRebuiltWithTheSameRows(t *testing.T) {
	t.Parallel()
	harness.EachRelease(t, harness.Slim, func(t *testing.T, release harness.Release) {
		w := harness.NewWorkspace(t)
		must := func(err error) {
			if err != nil {
				t.Fatal(err)
			}
		}
		clinkctl := func(args ...string) { w.Wait(w.Start("clinkctl", args...)).Exits(0, "") }
		var rows strings.Builder
		for id := range 120_000 {
			fmt.Fprintf(&rows, "%d,%d,x%0100d\n", id, id%9, id)
		}
		w.WriteFile("in.csv", "id,part,text\n"+rows.String())
		const small = "--set=sinks.0.parquet.row_group_bytes=1MiB"
		w.Using(release, func() {
			clinkctl("run", "--from", w.Path("in.csv"), "--to", w.Path("in.parquet"), small, "--state", t.TempDir())
			clinkctl("run", "--from", w.Path("in.parquet"), "--to", w.Path("out"), small, "--where=id > 20000", "--partition-by=part", "--max-folders=6")
		})
		names, err := filepath.Glob(w.Path("out/*/*.parquet"))
		must(err)
		sortsRows := release.Commit != harness.Version020 && release.Commit != harness.Version030
		if onePerPartition := len(names) == 9; onePerPartition != sortsRows {
			t.Fatalf("the release wrote %d files for 9 partitions", len(names))
		}
		must(os.Rename(w.Path("out/part=1"), w.Path("part=1")))
		must(os.Remove(w.Path("out/_manifest-" + w.Token() + ".json")))
		journal := filepath.Join(w.RunDirs()[0], "journal")
		text, err := os.ReadFile(journal)
		must(err)
		decided, _, _ := strings.Cut(string(text), `"finished"`)
		must(os.Truncate(journal, int64(strings.LastIndexByte(decided, '\n')+1)))

		clinkctl("resume", w.Token(), "--rebuild")
		lost, err := os.ReadDir(w.Path("part=1"))
		must(err)
		rowsOf := func(name string) string {
			return w.Run("export", w.Path(name), "-", "--columns=id,text").Exits(0, "").Out
		}
		for _, file := range lost {
			if name := "part=1/" + file.Name(); rowsOf(name) != rowsOf("out/"+name) {
				t.Errorf("%s has other rows", name)
			}
		}
	})
}
