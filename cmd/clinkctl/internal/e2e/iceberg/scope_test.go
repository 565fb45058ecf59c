//go:build integration && !slim

package iceberg

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

// daily writes a job that loads {key}.csv into the table and a directory, and returns its command.
func (f *fixture) daily() func(key, rows string, flags ...string) []string {
	f.WriteFile("job.yaml", fmt.Sprintf("commit_wait: 0s\nsource: {path: %q, columns: 'id:int64,day:string'}\n"+
		"sinks: [{to: %q, table: %s, partition_by: day}, {to: %q}]\n", f.Path("{key}.csv"), f.to, f.name, f.Path("out")))
	return func(key, rows string, flags ...string) []string {
		if rows != "" {
			f.WriteFile(key+".csv", "id,day\n"+strings.Join(strings.Fields(rows), "\n")+"\n")
		}
		return append([]string{"run", f.Path("job.yaml"), "--key", key}, flags...)
	}
}

func (f *fixture) expectFiles(want int) {
	f.T.Helper()
	if files, _ := filepath.Glob(f.Path("out/*.csv")); len(files) != want {
		f.T.Fatalf("the directory has %v, want %d files", files, want)
	}
}

const byDay = "--replace-where=day = {key}"

func TestCorrectingOneDay(t *testing.T) {
	f := newFixture(t, "sqlite")
	load, job := f.daily(), f.Path("job.yaml")
	f.call(0, load("a", "1,a")...)
	f.call(0, load("b", "2,b 3,b")...)
	f.call(64, load("b", "4,b", "--overwrite")...).Says("--replace-where 'day = {key}'")
	f.call(64, load("b", "", byDay)...).Says("use --overwrite")
	f.call(0, load("b", "", byDay, "--overwrite", "--verbose")...).Prints("replaced the rows where day = 'b': 2 rows removed")
	f.call(0, load("b", "", byDay)...).Prints("nothing to do")
	f.call(0, load("it's c", "", byDay, "--from", f.Path("b.csv"), "--where", "false", "--dry-run")...).Prints("day = ")
	f.expect(ids+", "+operations, "[1, 4] append append overwrite")
	f.expectFiles(2)

	f.call(65, load("c", "5,c 6,a 7,", byDay)...).Says("c.csv:3: column day", "is outside replace_where (day = 'c')")
	f.call(0, load("c", "", byDay, "--on-bad-row", "reject", "--rejects-to", f.Path("rejects"))...).Prints("rejected 2 rows")
	f.Verify(job, "--source")

	f.call(0, "forget", job, "--key", "b", "--yes").Says("keep their rows")
	f.call(0, load("b", "", byDay)...).Says("use --overwrite")
	f.expect(ids, "[1, 4, 5]")
	f.expectFiles(2)

	// A key moves to another scope as the refusal says.
	f.call(64, load("b", "8,d", "--replace-where=day = d", "--overwrite")...).Says("would leave some of them")
	f.call(65, load("b", " ", byDay, "--overwrite")...).Says("on_empty: write")
	f.call(0, load("b", "", byDay, "--overwrite", "--on-empty", "write", "--json")...).Prints(`"removed"`, `"rows": 1`)
	f.call(0, load("b", "8,d", "--replace-where=day = d", "--overwrite")...)
	f.expect(ids, "[1, 5, 8]")

	// An empty source has kept old rows only if its scope has some.
	f.call(0, load("y", " ", byDay)...)
	f.call(4, load("z", " ", "--replace-where=day = d")...).Says("the old rows were kept")
	f.call(0, load("z", "", "--replace-where=day = d", "--on-empty=skip")...)

	// Other keys replace an appended day, and then the table.
	f.call(0, load("e", "9,a", "--replace-where=day = a")...)
	f.Verify(job, "--source").Prints("only their commits were checked")
	f.call(0, load("f", "10,f", "--mode", "replace")...).Prints("replaced 3 rows")
	f.Verify(job, "--source", "--json").Prints(`"replaced"`, `"by"`)
	f.call(64, load("f", "", byDay, "--overwrite")...).Says("replaced all of")
}

func TestOverwriteReportsAppendedRowsOutsideScope(t *testing.T) {
	f := newFixture(t, "sqlite")
	load := f.daily()
	f.call(0, load("a", "1,a 2,b")...)
	f.call(4, load("a", "3,a", byDay, "--overwrite")...).Says("had added 2 rows", "of which 1 were replaced")
	f.expect(ids, "[2, 3]")
}

func TestScopeOnEachPartitionType(t *testing.T) {
	const day, before, during = "day(c) = 1969-12-31", "1970-01-01 00:00:00", "1969-12-31 23:00:00"
	for _, c := range []struct{ columnType, partition, where, in, out string }{
		{"int32", "c", "c = 7", "7", "8"},
		{"bool", "c", "c = false", "false", "true"},
		{"decimal(9,2)", "c", "c = -1.5", "-1.50", "1.50"},
		{"uuid", "c", "c = 00000000-0000-0000-0000-000000000001", "00000000-0000-0000-0000-000000000001", "00000000-0000-0000-0000-000000000002"},
		{"date", "day(c)", "c = 2026-01-02", "2026-01-02", "2026-01-03"},
		{"timestamp", "c", day, during, before},
		{"timestamp", "hour(c)", day, during, before},
		{"timestamptz", "day(c)", day, "1970-01-01 01:00:00+02", "1969-12-31 23:00:00-02"},
	} {
		t.Run(c.columnType+" "+c.partition, func(t *testing.T) {
			f := newFixture(t, "sqlite")
			f.flags = []string{"--columns", "id:int64,c:" + c.columnType, "--partition-by", c.partition}
			f.WriteFile("orders.csv", "id,c\n1,"+c.in+"\n2,"+c.out+"\n3,\n")
			f.run(0)
			f.WriteFile("orders.csv", "id,c\n4,"+c.in+"\n")
			f.run(0, "--key", "2", "--replace-where", c.where).Prints("replaced 1 row")
			f.expect(ids, "[2, 3, 4]")
		})
	}
}

func TestScopeMustCoverWholePartitions(t *testing.T) {
	f := newFixture(t, "sqlite")
	scoped := f.other(7, "--replace-where", "name = x")
	f.run(64, scoped...).Says("must cover whole partitions", "lacks name")
	f.expect("t", "None")
	f.run(0)
	f.run(64, scoped...).Says("lacks name")
	f.python(`t.update_spec().add_identity("name").commit()`)
	f.run(64, scoped...).Says("rewrite the table's older files")
	f.python("t.overwrite(t.scan().to_arrow())\n" + appendRow)
	f.run(0, scoped...).Prints("replaced 1 row")
	f.expect(ids, "[0, 1, 2, 3, 4, 5, 7]")
}

func TestReplayAfterOtherDaysAndExpiry(t *testing.T) {
	f := newFixture(t, "rest")
	f.run(0, f.other(7, "--partition-by", "name")...)
	f.WriteFile("orders.csv", "id,name\n1,x\n")
	f.interrupt("--replace-where", "name = x")
	f.WriteFile("y.csv", "id,name\n2,y\n3,y\n")
	f.run(0, "--from", f.Path("y.csv"), "--key", "y", "--state", f.Path("y"), "--replace-where", "name = y")
	f.python(`t.delete("id = 3")` + "\n" + expire)
	f.call(0, "resume", f.Token()).Prints("1 row removed")
	f.expect(ids, "[1, 2]")
}
