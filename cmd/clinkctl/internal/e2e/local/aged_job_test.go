package local_test

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

const (
	agedFiles = "incremental: files\nsource: {path: 'DIR/in-*.csv'}\nsinks: [{to: DIR/out/}]\n"
	agedKeys  = "source: {path: 'DIR/in-{key}.csv'}\n"
	agedDated = agedKeys + "sinks: [{to: 'DIR/out/dt={key}/'}]"
)

// agedJob is a job named j that has exported one file of two rows per run.
type agedJob struct {
	*harness.Workspace
	file string
}

func newAgedJob(t *testing.T, text string, runs int) agedJob {
	t.Parallel()
	w := harness.NewWorkspace(t)
	j := agedJob{w, w.Path("j.yaml")}
	j.WriteFile("j.yaml", strings.ReplaceAll(text, "DIR", j.Dir))
	for n := 1; n <= runs; n++ {
		key := fmt.Sprintf("2020-01-%02d", n)
		j.WriteFile("in-"+key+".csv", fmt.Sprintf("id\n%d\n-%[1]d\n", n))
		args := []string{"run", j.file}
		if strings.Contains(text, "{key}") {
			args = append(args, "--key", key)
		}
		j.call(args...).Exits(0, "")
	}
	return j
}

func (j agedJob) call(args ...string) harness.Result { return j.Call(production.Wiring(), args...) }

// prints checks a command's exit code and how often it prints a text.
func (j agedJob) prints(code, count int, text string, args ...string) {
	j.T.Helper()
	if r := j.call(args...); r.Code != code || strings.Count(r.Out, text) != count {
		j.T.Fatalf("%v: exit %d; want exit %d and %d times %q:\n%s%s", args, r.Code, code, count, text, r.Out, r.Err)
	}
}

func (j agedJob) runID(n int) string { return filepath.Base(j.RunDirs()[n-1]) }

// damage empties the destination's files that match a pattern and contain a text.
func (j agedJob) damage(pattern, text string) {
	err := filepath.WalkDir(j.Path("out"), func(name string, _ fs.DirEntry, err error) error {
		if match, _ := filepath.Match(pattern, filepath.Base(name)); !match || err != nil {
			return err
		}
		if data, err := os.ReadFile(name); err != nil || !bytes.Contains(data, []byte(text)) {
			return err
		}
		return os.Truncate(name, 0)
	})
	if err != nil {
		j.T.Fatal(err)
	}
}

func TestSinceReadsOnlyRecentRecords(t *testing.T) {
	for name, text := range map[string]string{"files": agedFiles, "directory per key": agedDated, "one directory": agedKeys + "sinks: [{to: DIR/out/}]"} {
		t.Run(name, func(t *testing.T) {
			j := newAgedJob(t, text, 14)
			since, last := j.runID(12), j.runID(14)
			j.prints(0, 3, " ok: ", "verify", j.Path("out"), "--since", since)
			j.prints(0, 14, " done ", "history", j.file, "--since", "1d")
			j.prints(4, 0, " ok: ", "verify", j.file, "--since", "2999-01-01")
			j.call("history", j.file, "--since", "yesterday").Says("--since must be")

			j.damage("*.json", j.runID(1))
			j.prints(4, 0, "skipped", "verify", j.file)
			j.prints(0, 3, " ok: ", "verify", "j", "--since", since)
			for _, state := range []string{j.Path("state"), j.Path("empty")} {
				j.Env["CLINKCTL_STATE"] = state
				j.prints(0, 3, " ok: ", "verify", j.file, "--since", since)
				j.prints(0, 3, " done ", "history", j.file, "--since", since)
				j.prints(0, 5, " done ", "status", j.file)
				j.prints(0, 1, last, "status", j.file)
			}
			j.damage("*"+last+"*", "") // only its commit record still names the run
			j.prints(4, 1, "FAILED", "verify", j.file, "--since", since)
		})
	}
}

func TestSinceOmitsExportThatBeganEarlier(t *testing.T) {
	j := newAgedJob(t, agedFiles+"commit: checkpoint\ncheckpoint: {rows: 1}", 2)
	j.prints(0, 1, " ok: ", "verify", j.file, "--since", j.runID(2))
	j.prints(0, 1, "\nj ", "history", j.file, "--since", j.runID(2))
}

func TestSinceReportsNoGapAfterBackfill(t *testing.T) {
	j := newAgedJob(t, agedDated, 3)
	j.call("run", j.file, "--key", "2020-01-01", "--overwrite").Exits(0, "")
	j.prints(0, 0, "gap:", "history", j.file, "--since", j.runID(3))
}

func TestGCRemovesJournalsOfKeyDirectories(t *testing.T) {
	j := newAgedJob(t, agedDated, 5)
	j.prints(0, 1, "Removed 3 items", "gc", j.file, "--keep-journals", "0", "--yes")
	j.prints(0, 5, " ok: ", "verify", "j")
	j.call("forget", "j", "--keep-last", "1").Says("would delete the files of 4 runs")
	j.prints(0, 1, "already", "run", j.file, "--key", "2020-01-01")
	j.call("forget", j.file, "--keep-last", "1", "--yes").Exits(0, "")
	j.prints(0, 1, " ok: ", "verify", j.file)
}

func TestPositionLists(t *testing.T) {
	j := newAgedJob(t, agedFiles, 66)
	early := j.runID(20)
	j.prints(0, 66, `"done"`, "status", j.file, "--check", "--json")
	j.prints(0, 66, " done ", "status", "--all")
	j.prints(0, 0, "files-", "gc", j.file, "--keep-journals", "0", "--yes")
	j.prints(0, 0, "files-", "gc", j.file, "--prune")
	j.prints(0, 1, "Removed 7 items", "gc", j.file, "--keep-journals", "0", "--prune", "--yes")
	j.prints(0, 1, "source files: 20", "position", j.file, "--move-to", early)

	// Commit records stand in for a damaged list, and the next list for them.
	j.damage("files-*", "")
	j.WriteFile("in-late.csv", "id\n0\n")
	j.call("run", j.file).Exits(0, "")
	j.prints(0, 1, "source files: 67", "history", j.file)
	j.damage("key-*-0000[1-5]?.json", "")
	j.prints(0, 1, "source files: 67", "position", j.file)
}
