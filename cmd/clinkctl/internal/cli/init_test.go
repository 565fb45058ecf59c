package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

// Uncommenting the defaults in a new job file must not change the plan.
func TestInitShowsDefaults(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("CLINKCTL_STATE", t.TempDir())
	if err := os.WriteFile("in.csv", []byte("id\n1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	text := (&app{wiring: production.Wiring().WithDefaults()}).starterJob("job.yaml")
	begin, keys, found := strings.Cut(text, "# Optional settings")
	if !found {
		t.Fatal(text)
	}
	_, keys, _ = strings.Cut(keys, "\n")
	said := regexp.MustCompile(`(?m)^# .*: \.\.\. .*\n`).ReplaceAllString(keys, "")                                                                                                                                           // without a value
	said = regexp.MustCompile(`(?m)^# (guarantee|on_empty|max_rejects|on_changed_file|create_slot|step_bytes|set_replica_identity|keep_dropped_partitions|on_log_gap|lag|on_schema_change): .*\n`).ReplaceAllString(said, "") // not defaults
	said = regexp.MustCompile(`(?m)^# `).ReplaceAllString(said, "")
	if strings.Count(said, "\n") < 10 {
		t.Fatalf("there are only\n%s", said)
	}
	plan := func(name, text string) string {
		if err := os.WriteFile(filepath.Join(name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		code, stdout, stderr := call("plan", name, "--from", "in.csv", "--name", "job")
		if code != 0 {
			t.Fatalf("exit %d\n%s\n%s", code, stderr, text)
		}
		return stdout
	}
	if bare, all := plan("bare.yaml", begin), plan("all.yaml", begin+said); bare != all {
		t.Errorf("the plan is\n%s\nand with what is said in comments\n%s", bare, all)
	}
}
