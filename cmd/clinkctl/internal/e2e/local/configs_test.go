package local_test

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

const repoRoot = "../../../../../"

// copyExamples copies configs/ into dir. It adds a daily source file for each key and for the dates
// around today, which the scheduler examples use as keys.
func copyExamples(dir string, keys ...string) error {
	for days := -7; days <= 1; days++ {
		keys = append(keys, time.Now().UTC().AddDate(0, 0, days).Format(time.DateOnly))
	}
	sample, err := os.ReadFile(repoRoot + "configs/data/daily/2026-11-30.csv")
	err = errors.Join(err, os.CopyFS(filepath.Join(dir, "configs"), os.DirFS(repoRoot+"configs")))
	for _, key := range keys {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, "configs/data/daily", key+".csv"), sample, 0o644))
	}
	return err
}

// exampleShell returns a function that runs documented commands in a fresh copy of the examples,
// with the test binary as clinkctl, and returns their output.
func exampleShell(t *testing.T) func(script string) string {
	serveExampleBucket(t)
	dir := t.TempDir()
	if err := copyExamples(dir); err != nil {
		t.Fatal(err)
	}
	t.Setenv("HOME", t.TempDir())
	return func(script string) string {
		t.Helper()
		c := exec.Command("bash", "-o", "pipefail", "-exc", script)
		c.Dir = dir
		out, err := c.CombinedOutput()
		if err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return string(out)
	}
}

// TestConfigs runs the command in each example's header twice. Only the first run may export.
func TestConfigs(t *testing.T) {
	names, err := filepath.Glob(repoRoot + "configs/*.yaml")
	if err != nil || len(names) == 0 {
		t.Fatalf("no examples: %v", err)
	}
	for _, name := range names {
		t.Run(filepath.Base(name), func(t *testing.T) {
			text, err := os.ReadFile(name)
			command := regexp.MustCompile(`(?m)^# +(.*clinkctl run .*)$`).FindStringSubmatch(string(text))
			if command == nil {
				t.Fatalf("no command in the header (%v)", err)
			}
			sh := exampleShell(t)
			for _, want := range []string{`: exported \d+ rows`, "nothing to do|up to date"} {
				if out := sh(command[1]); !regexp.MustCompile(want).MatchString(out) {
					t.Errorf("want %q in:\n%s", want, out)
				}
			}
		})
	}
}

// TestQuickstart runs the sample job of the README in a copy of what it needs, twice.
func TestQuickstart(t *testing.T) {
	w := harness.NewWorkspace(t)
	dir := t.TempDir()
	if err := copyExamples(dir); err != nil {
		t.Fatal(err)
	}
	t.Chdir(dir)
	w.Env["HOME"], w.Env["XDG_STATE_HOME"], w.Env["CLINKCTL_STATE"] = t.TempDir(), "", ""
	r := w.Call(production.Wiring(), "run", "configs/quickstart.yaml")
	if r.Code != 0 || !strings.Contains(r.Out, "exported 360 rows") {
		t.Fatalf("exit %d\n%s%s", r.Code, r.Out, r.Err)
	}
	artifacts, err := filepath.Glob("out/sub0-*.parquet")
	if err != nil || len(artifacts) != 2 {
		t.Errorf("there are %q (%v)", artifacts, err)
	}
	r = w.Call(production.Wiring(), "run", "configs/quickstart.yaml")
	if r.Code != 0 || !strings.Contains(r.Out, "nothing to do") {
		t.Errorf("the second time: exit %d\n%s%s", r.Code, r.Out, r.Err)
	}
	if r = w.Call(production.Wiring(), "status"); r.Code != 0 || !regexp.MustCompile(`quickstart .* done +360 `).MatchString(r.Out) {
		t.Errorf("status: exit %d\n%s%s", r.Code, r.Out, r.Err)
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	if got := strings.Join(names, " "); got != "configs out" {
		t.Errorf("what is left is %s", got)
	}
}
