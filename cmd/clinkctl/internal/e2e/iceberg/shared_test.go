//go:build integration && !slim

package iceberg

import (
	"strings"
	"testing"
)

func TestVerifyChecksCompactedFiles(t *testing.T) {
	t.Parallel()
	f := newFragmented(t, "sqlite")
	f.maintain()
	f.call(0, "verify", "job", "--deep").Prints("no longer refers to some exported files", "snapshot")
	f.python("t.io.delete(t.scan().plan_files()[0].file.file_path)")
	f.call(4, "verify", "job").Prints("missing: ", "the current snapshot needs this file")
}

func TestSuccessorOfRenamedTable(t *testing.T) {
	t.Parallel()
	const shared = "has the metadata of another table"
	f := newFixture(t, "sqlite")
	if r := f.run(0, "--key", "1"); strings.Contains(r.Err, shared) {
		t.Error(r.Err)
	}
	location := f.python(`print(t.location()); catalog.rename_table(name, name + "_old")`)
	// The new tables lack the earlier keys, which is a finding.
	if r := f.run(4, "--key", "2"); strings.Contains(r.Err, shared) {
		t.Error(r.Err)
	}
	if got := f.python(`print(t.location()); catalog.drop_table(name)`); !strings.HasPrefix(got, location+"-") {
		t.Errorf("the new table is in %s, and the renamed one in %s", got, location)
	}
	f.run(4, "--key", "3", "--set", "sinks.0.iceberg.location="+location).Says(shared)
}
