//go:build integration && !slim

package changes_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

// These tests are about Iceberg tables that others also touch.

func newIcebergPair(t *testing.T, kind tableJob, lines ...string) (*tablePair, icebergStore) {
	j := newTablePair(t, kind, openIceberg, lines...)
	return j, j.store.(icebergStore)
}

func TestIcebergChangedMirror(t *testing.T) {
	j, lake := newIcebergPair(t, mirrorJob, following)
	alter := func(calls ...string) string {
		return "t.update_schema()." + strings.Join(calls, ".commit(); t.update_schema().") + ".commit()"
	}
	j.checkMirrorChanges(func(code string) { lake.python("b", code) }, []mirrorChange{
		{alter(`add_column("theirs", types.StringType())`), ""},
		{alter(`delete_column("w")`), columnLost},
		{alter(`delete_column("w")`, `add_column("w", types.IntegerType())`), columnReplaced},
		{alter(`rename_column("v", "x")`, `rename_column("w", "v")`, `rename_column("x", "w")`), columnReplaced},
		{"t.overwrite(t.scan().to_arrow()); " + alter(`delete_column("theirs")`, `move_first("w")`), ""},
	})
}

// The catalog knows nothing of what it has lost, and another writer may have committed since.
func TestIcebergRestoredCatalog(t *testing.T) {
	t.Parallel()
	for _, kind := range []tableJob{mirrorJob, singleMirrorJob, cursorUpsertJob} {
		t.Run(kind.name, func(t *testing.T) {
			j, lake := newIcebergPair(t, kind)
			j.run().Exits(0, "")
			backup := j.ReadFile("lake/catalog.db")
			j.insert()
			j.run().Exits(0, "")
			j.Call(production.Wiring(), "gc", j.Path("job.yaml"), "--yes").Exits(0, "")
			j.WriteFile("lake/catalog.db", backup)
			lake.python("b", "t.overwrite(t.scan().to_arrow())")
			j.verify().Exits(4, "").Prints("was rolled back")
			if kind == mirrorJob {
				j.insert()
				j.run().Exits(0, "").Says("was rolled back")
			}
			if kind == cursorUpsertJob {
				// One table is enough.
				j.WriteFile("job.yaml", strings.Replace(j.ReadFile("job.yaml"), allTables, allTables+", exclude_tables: a", 1))
				j.single = true
			}
			j.followAdvice()
			j.assertRows()
		})
	}
}

func TestIcebergRestoredDuringRun(t *testing.T) {
	j, _ := newIcebergPair(t, mirrorJob)
	j.run().Exits(0, "")
	backup := j.ReadFile("lake/catalog.db")
	j.insert()
	j.run().Exits(0, "")
	j.insert()
	j.interruptAfter("decided")
	j.WriteFile("lake/catalog.db", backup)
	j.followAdvice()
	j.assertRows()
}

// liveFile returns the path of a data file of b, or of its manifest.
func (s icebergStore) liveFile(manifest bool) string {
	file := "t.scan().plan_files()[0].file.file_path"
	if manifest {
		file = "t.current_snapshot().manifests(t.io)[0].manifest_path"
	}
	return strings.TrimPrefix(s.python("b", "print("+file+")"), "file://")
}

func TestIcebergDamagedMirror(t *testing.T) {
	j, lake := newIcebergPair(t, mirrorJob)
	j.run().Exits(0, "")
	j.verify("--deep").Exits(0, "").Prints("snapshot")
	resync := regexp.MustCompile("`(clinkctl run [^`]*)`")

	// verify finds a changed byte, and prints the repair.
	name := lake.liveFile(false)
	data, err := os.ReadFile(name)
	must(t, err)
	data[30] ^= 0xff
	must(t, os.WriteFile(name, data, 0o600))
	j.verify().Exits(0, "")
	j.paste(resync.FindStringSubmatch(j.verify("--deep").Exits(4, "").Prints("altered: table public.b").Out)[1]).Exits(0, "")
	j.verify("--deep").Exits(0, "")

	must(t, os.Remove(lake.liveFile(false)))
	j.verify().Exits(4, "").Prints("missing: table public.b")
	j.paste(nextCommand.FindStringSubmatch(j.verify("--source").Prints("missing: table public.b").Err)[1]).Exits(0, "")
	j.assertRows()

	// A run finds a truncated file only after its decision. Only that table is copied.
	must(t, os.Truncate(lake.liveFile(false), 10))
	j.source.query("UPDATE a SET v = 0; UPDATE b SET v = 0")
	j.paste(nextCommand.FindStringSubmatch(j.run().Says("has 10 bytes", "copies the table again").Err)[1]).Exits(0, "")
	j.assertCopies(j.run(), "has lost staged changes")
	j.assertRows()
	j.verify("--deep").Exits(0, "")

	// Even a copy needs the manifests.
	must(t, os.Remove(lake.liveFile(true)))
	j.verify().Exits(4, "").Prints("drop the table")
	j.insert()
	j.run().Says("does not exist", "drop the table")
	lake.rename("b", "old")
	j.followAdvice()
	j.assertRows()
	if got := lake.python("b", `print(t.location().startswith(catalog.load_table("m.old").location() + "-"))`); got != "True" {
		t.Error("the new table is not beside the renamed one")
	}
}

// The position must go back to the beginning, even if the table is dropped only after the verdict.
func TestIcebergDamagedCursorUpsert(t *testing.T) {
	j, lake := newIcebergPair(t, tableJob{"", "incremental: cursor\ncursor: v\nlag: 0s", "upsert", false})
	j.run().Exits(0, "")
	must(t, os.Remove(lake.liveFile(false)))
	j.source.query("UPDATE b SET v = 99 WHERE id = 1")
	resolved := j.paste(nextCommand.FindStringSubmatch(j.run().Says("drop the table").Err)[1]).Exits(0, "")
	lake.drop("b")
	j.paste(moveCommand.FindStringSubmatch(resolved.Err)[1]).Exits(0, "")
	j.run().Exits(0, "")
	j.assertRows()
}
