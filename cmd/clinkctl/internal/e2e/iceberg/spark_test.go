//go:build integration && !slim

package iceberg

import (
	"regexp"
	"strings"
	"testing"
)

// These tests check the metadata that Spark depends on. The stage spark-iceberg runs Spark itself.

func TestBoundsAreExactWhereSparkAggregatesThem(t *testing.T) {
	long := strings.Repeat("m", 100) // also valid base64
	for properties, want := range map[string]string{
		"format-version=2": "id short long",
		"write.metadata.metrics.default=truncate(200)": "id short long",
		"write.metadata.metrics.default=Full":          "id short",
		"write.metadata.metrics.column.long=full":      "id short",
	} {
		f := newFixture(t, "rest")
		f.WriteFile("orders.csv", "id,short,long,bytes,u\n1,a,"+long+","+long+",f79c3e09-677c-4bbd-a479-3f349cb785e7\n")
		f.run(0, "--columns", "id:int64,short:string,long:string,bytes:binary,u:uuid", "--set", "sinks.0.iceberg.properties=["+properties+"]")
		f.expect(`*[c.name for task in t.scan().plan_files() for c in t.schema().fields if c.field_id in task.file.lower_bounds | task.file.upper_bounds]`, want)
	}
}

var sparkAdvice = regexp.MustCompile(`if you use Spark, add (--type) ([^ "]+)`)

func TestWarningAboutTypesThatSparkLacks(t *testing.T) {
	const types = `*[c.field_type for c in t.schema().fields]`
	for name, c := range map[string]struct {
		value string
		flags []string
		added bool
	}{
		"inferred":    {value: "09:00:00"},
		"declared":    {value: "09:00:00", flags: []string{"--columns", "id:int64,opens:time"}},
		"selected":    {value: "09:00:00", flags: []string{"--select", "id, opens AS at"}},
		"added":       {value: "09:00:00", flags: []string{"--on-schema-change", "add"}, added: true},
		"nanoseconds": {value: "2026-01-01 09:00:00.123456789", flags: []string{"--set", "sinks.0.iceberg.properties=[format-version=3]"}},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, "rest")
			if c.added {
				f.WriteFile("first.csv", "id\n0\n")
				f.run(0, "--from", f.Path("first.csv"), "--key", "first")
			}
			f.WriteFile("orders.csv", "id,opens\n1,"+c.value+"\n")
			plan := append([]string{"plan"}, f.command(c.flags...)[1:]...)
			advice := sparkAdvice.FindStringSubmatch(f.call(0, plan...).Err)
			if advice == nil {
				t.Fatal("plan did not warn")
			}
			if r := f.run(0, append(c.flags, advice[1:]...)...); strings.Contains(r.Err, "Spark") {
				t.Errorf("the warning remains: %s", r.Err)
			}
			f.expect(types+`, t.scan("id = 1").to_arrow()[1][0]`, "long string "+c.value)
		})
	}
	t.Run("only a new column", func(t *testing.T) {
		f := newFixture(t, "rest")
		f.WriteFile("orders.csv", "id,opens,at\n1,09:00:00,2026-01-01 09:00:00.000000000\n")
		for _, want := range []int{1, 0} {
			r := f.run(0, "--type", "at:timestamp_ns", "--key", strings.Repeat("k", 1+want), "--mode", "append")
			if got := strings.Count(r.Err, "Spark cannot read"); got != want {
				t.Errorf("got %d warnings, want %d: %s", got, want, r.Err)
			}
		}
		f.expect(types, "long time timestamp")
	})
}

func TestUUIDPartitionsHaveNoSummaries(t *testing.T) {
	const id = "f79c3e09-677c-4bbd-a479-3f349cb785e7"
	f := newFixture(t, "rest")
	f.flags = []string{"--columns", "id:int64,u:uuid", "--partition-by", "u,id"}
	f.WriteFile("orders.csv", "id,u\n1,"+id+"\n2,00000000-0000-4000-8000-000000000001\n")
	f.run(0)
	f.run(0, "--key", "again", "--mode", "append")
	f.WriteFile("orders.csv", "id,u\n1,"+id+"\n")
	f.run(0, "--key", "part", "--replace-where", "id = 1")
	f.expect(ids+`, len(t.scan("id = 2").to_arrow()), {m.partitions for m in t.current_snapshot().manifests(t.io)}`, "[1, 2, 2] 2 {None}")
}
