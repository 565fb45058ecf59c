//go:build integration && !slim

package iceberg

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestDoctorVerifyAndGC(t *testing.T) {
	eachCatalog(t, func(t *testing.T, kind string) {
		f := newFixture(t, kind)
		job := f.jobFile()
		f.call(0, "doctor", job)
		if entries, _ := os.ReadDir(f.Dir); len(entries) != 2 {
			t.Errorf("doctor left files behind: %v", entries)
		}
		f.expect("t", "None")

		f.call(0, "run", job, "--key", "k")
		version := f.python("print(t.metadata_location)")
		f.call(0, "doctor", job, "--key", "next")
		f.call(0, "status", job)
		f.call(0, "verify", job, "--deep", "--source")
		f.expect("t.metadata_location", version)

		const receipts = `sum(name.startswith("clinkctl.run.") for name in t.properties)`
		f.expect(receipts, "1")
		f.call(0, "gc", job, "--yes")
		f.call(0, "run", job, "--key", "k", "--state", f.Path("lost"))
		f.expect(ids+", "+receipts, allIDs+" 1") // the newest stays

		f.python("t.io.delete(t.scan().plan_files()[0].file.file_path)")
		f.call(4, "verify", job)
		f.python("t.delete()")
		f.call(0, "verify", job)
		f.call(0, "verify", job, "--deep").Prints("no longer refers to some exported files")
		f.call(4, "verify", job, "--source").Prints("unverifiable")
		if out := f.call(0, "verify", job).Out; strings.Contains(out, "sizes") {
			t.Errorf("verify claims to have checked the sizes of files that are gone:\n%s", out)
		}
		f.run(0, f.other(7, "--mode", "replace")...)
		f.call(4, "verify", job, "--deep").Prints("a later replace has removed", "nothing was compared")
	})
}

func (f *fixture) jobFile() string {
	f.WriteFile("job.yaml", fmt.Sprintf("source: {path: %q}\nsinks: [{to: %q, table: %s, partition_by: [name], %s}]\non_existing: add\n",
		f.Path("orders.csv"), f.to, f.name, f.sink))
	return f.Path("job.yaml")
}
