//go:build linux

package compat

import (
	"fmt"
	"strings"
	"testing"
)

// undetected maps fixtures to their output formats.
var undetected = map[string]string{"undetected": "ndjson", "undetected-passthrough": "csv"}

func undetectedArgs(format string, key int, state string) string {
	return fmt.Sprintf("run --name j --from in/*/*.csv --to out --format %s --key %d --state %s", format, key, state)
}

// A job that the first release exported keeps its output, although a new job would read the file
// differently.
func TestUpgradeKeepsColumnsAndDialect(t *testing.T) {
	for name, format := range undetected {
		t.Run(name, func(t *testing.T) {
			args := func(key int, state string) string {
				return undetectedArgs(format, key, state) + oldSpelling + sameFile()
			}
			w := restore(t, first, name)
			want := w.read(w.glob("out/sub*")[0])
			states := []string{"lost", "lost-again", "state", "state"}
			for i, state := range states {
				w.ok(args(1, state))
				_, log := w.run(0, args(i+2, state))
				if !strings.Contains(log, "partition columns are dropped: year") || !strings.Contains(log, "keeps the dialect") {
					t.Errorf("state %s: a warning is missing:\n%s", state, log)
				}
			}
			w.ok(args(1, "state") + " --hive-partitioning true --set source.detect=true")
			files := w.contents("out/sub")
			for file, got := range files {
				if got != want || len(files) != 1+len(states) {
					t.Errorf("%s, one of %d files: got %q, want %q", file, len(files), got, want)
				}
			}
			preview := strings.Replace(args(9, "state"), "run", "preview", 1)
			if got := w.ok(preview + " --hive-partitioning true --on-schema-change add"); !strings.Contains(got, "2026") {
				t.Errorf("the warning's advice does not add the column:\n%s", got)
			}
		})
	}
}
