package cli

import (
	"bytes"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

// nightly returns a function that runs a command line in a new directory with the given files, and checks
// its exit code and output. The date is 2026-03-01 in UTC, and a day earlier in the local zone.
func nightly(t *testing.T, files map[string]string) func(code int, line string, says ...string) string {
	t.Chdir(t.TempDir())
	t.Setenv("CLINKCTL_STATE", t.TempDir())
	for name, text := range files {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	w, began := production.Wiring(), time.Now()
	w.Now = func() time.Time {
		return time.Date(2026, 2, 28, 20, 0, 0, 0, time.FixedZone("", -8*3600)).Add(time.Since(began))
	}
	return func(code int, line string, says ...string) string {
		t.Helper()
		var out, err bytes.Buffer
		got := Main(strings.Fields(line), w, Streams{Out: &out, Err: &err})
		text := out.String() + err.String()
		if got != code {
			t.Fatalf("%s: exit %d, want %d\n%s", line, got, code, text)
		}
		for _, want := range says {
			if !strings.Contains(text, want) {
				t.Errorf("%s: want %q in\n%s", line, want, text)
			}
		}
		return text
	}
}

var threeDays = map[string]string{"2026-02-26.csv": "id\n26\n", "2026-02-27.csv": "id\n27\n", "2026-02-28.csv": "id\n28\n"}

func TestRelativeKeys(t *testing.T) {
	run := nightly(t, threeDays)
	const job = "run --name j --from {key}.csv --to out/{key}/ "
	run(0, job+"--key {date-1}", "j 2026-02-28: exported 1 row")
	run(0, job+"--keys {date-3}..{date-1}", "2 committed, 1 already")
	run(0, job+"--key {date-2}", "nothing to do")
	run(0, job+"--key {date-1} --overwrite", "replaced 1 earlier export")
	run(64, job+"--keys 2026-02-26..{date-1} --overwrite", "relative range")
	run(0, "verify j --key {date-1}", "2026-02-28  ok")
	run(0, "preview {key}.csv --key {date-2}", "id\n27\n")
	run(0, "forget j --key {date-3} --yes", "deleted")
	if text := run(0, job+"--keys {date-3}..{date-1} --quiet"); text != "" {
		t.Errorf("a forgotten key is not skipped silently: %s", text)
	}
	run(0, job+"--keys 2026-02-26..2026-02-28", "has since deleted")
	run(1, job+"--keys {date-4}..{date-1}", "--keys='{date-4}..{date-1}'")
	run(64, "plan --from 2026-02-28.csv --to x/ --key eu-{date}-{date+1}", "unexpanded text {date+1}")
}

func TestRelativeRangeKeepsALaterKey(t *testing.T) {
	run := nightly(t, threeDays)
	const job = "run --name j --from {key}.csv --to out/latest.csv --replace ours "
	run(0, job+"--key {date-2}")
	run(0, job+"--keys {date-3}..{date-1}", "1 committed, 1 already committed, 0 failed, 0 not started, 1 outdated")
	if text := run(0, job+"--keys {date-3}..{date-1} --quiet --state other"); text != "" {
		t.Errorf("a healthy job is not quiet: %s", text)
	}
	run(0, "preview out/latest.csv", "id\n28\n")
	run(0, job+"--key {date-3}")
	run(0, "preview out/latest.csv", "id\n26\n")

	const filePerKey = "run --name k --from {key}.csv --to days/{key}.csv --replace ours "
	run(0, filePerKey+"--key {date-1}")
	run(0, filePerKey+"--keys {date-3}..{date-1}", "2 committed")
}

func TestRelativeRangeSurvivesAnEdit(t *testing.T) {
	run := nightly(t, threeDays)
	const job = "run --from {key}.csv --to out/{key}/ "
	const edited = job + "--where id>0 --keys {date-3}..{date-1} "
	run(0, job+"--name j --keys {date-3}..{date-2}")
	run(0, edited+"--name j --dry-run", "before the job was edited")
	run(0, edited+"--name j", "1 committed, 2 already committed")
	run(0, "status --check --failed-keys --max-age 1h j")
	if text := run(0, edited+"--name j --quiet --state other"); text != "" {
		t.Errorf("a healthy job is not quiet: %s", text)
	}
	run(64, edited+"--name other", "2 failed")
	run(64, job+"--name j --keys {date-3}..{date-1}", "2 already committed, 1 failed")
	run(0, "forget j --keep-last 1 --yes", "deleted")
	run(0, edited+"--name j", "0 failed")
	run(0, edited+"--name j --state another", "0 failed")
}

func TestFilterByKeyIsNoOverlap(t *testing.T) {
	run := nightly(t, map[string]string{"all.csv": "day\n2026-02-27\n2026-02-28\n"})
	const job = "run --name j --from all.csv --where day={key} --to out/ --quiet "
	if text := run(0, job+"--keys {date-2}..{date-1}"); text != "" {
		t.Errorf("a healthy job is not quiet: %s", text)
	}
}
