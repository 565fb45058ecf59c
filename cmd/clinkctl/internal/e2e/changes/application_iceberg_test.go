//go:build integration && unix && !slim

package changes_test

import (
	"os"
	"slices"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

func TestIcebergApplicationInSteps(t *testing.T) {
	newSteppedIcebergJob(t, newPostgresArchive).copyTwice()
}

// newSteppedIcebergJob returns a job whose only mirror is an Iceberg catalog, which pyiceberg checks.
func newSteppedIcebergJob(t *testing.T, newArchive func(*testing.T, ...string) *archive) *steppedJob {
	if os.Getenv("CLINKCTL_TEST_PYTHON") == "" {
		t.Skip("needs pyiceberg; see scripts/test.d/stages/iceberg.sh")
	}

	j := newSteppedJob(newArchive(t, `{to: "env:CATALOG", table: "shop.{table}"}`))
	catalog := j.Path("lake/catalog.db")
	j.Env["CATALOG"] = "iceberg+sqlite://" + catalog

	if j.binlog.url == "" { // Iceberg needs whole rows
		j.write(allTables, "mirror: true", "set_replica_identity: true")
	}

	j.compare = func() {
		for table, want := range j.snapshot(j.Env["SOURCE"]) {
			out, err := harness.PyIceberg(map[string]string{"uri": "sqlite:///" + catalog}, "shop."+table,
				"import json\nfor r in t.scan().to_arrow().to_pylist(): print(json.dumps(r, ensure_ascii=False, default=str))")
			must(t, err)

			var got []string
			for _, r := range j.parseRows(out) {
				got = append(got, r.String())
			}
			slices.Sort(got)
			slices.Sort(want)

			if !slices.Equal(got, want) {
				t.Fatalf("Iceberg has %d rows of %s, want %d\nonly there: %q\nonly in the source: %q",
					len(got), table, len(want), without(got, want), without(want, got))
			}
		}
		assertSettled(t, j.verify().Exits(0, ""))
	}
	return j
}
