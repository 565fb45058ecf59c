//go:build integration && !slim

package iceberg

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/stagetest/recordtest"
)

func TestConformance(t *testing.T) {
	eachCatalog(t, func(t *testing.T, kind string) {
		recordtest.Run(t, func(t *testing.T) recordtest.Target {
			f := newFixture(t, kind)
			backend, err := production.Wiring().Backend(f.to)
			check(t, err)
			place := func(to, endpoint string) stage.Place {
				at, err := backend.Expand(to, map[string]any{"table": f.name, "create_table": true, "s3": map[string]any{"endpoint": endpoint}}, 0)
				check(t, err)
				return at
			}
			link := f.Path("link")
			check(t, os.Symlink(f.Path("."), link))
			alias := strings.NewReplacer("127.0.0.1", "localhost", f.Path("."), link).Replace
			return recordtest.Target{Backend: backend, Place: place(f.to, variable(t, "S3")), Alias: place(alias(f.to), alias(variable(t, "S3"))), Rows: func() (rows []int64) {
				check(t, json.Unmarshal([]byte(f.python("print("+ids+")")), &rows))
				return rows
			}}
		})
	})
}

func TestAppendAndReplace(t *testing.T) {
	for _, c := range [][2]string{{"rest", "1"}, {"rest", "2"}, {"rest", "3"}, {"sqlite", "3"}, {"s3", "2"}} {
		t.Run(c[0]+c[1], func(t *testing.T) {
			f := newFixture(t, c[0])
			f.flags = append(f.flags, "--partition-by", "name", "--set", "sinks.0.iceberg.properties=[format-version="+c[1]+"]")
			f.run(0)
			f.run(0, "--state", f.Path("lost"))
			f.run(0, f.other(7)...)
			f.expect(ids+", check_files(t), t.format_version", "[0, 1, 2, 3, 4, 5, 7] 7 "+c[1])
			f.run(0, f.other(8, "--mode", "replace")...)
			f.run(0, f.other(9, "--mode", "replace")...)
			f.expect(ids+", t.current_snapshot().summary['total-records'], "+operations, "[9] 1 append append overwrite overwrite")
			f.WriteFile("orders.csv", harness.Header)
			f.run(0, "--key", "empty", "--mode", "replace", "--on-empty", "write")
			f.expect(ids, "[]")
			f.run(0, f.other(10, "--mode", "replace")...)
			f.expect(ids, "[10]")
		})
	}
}

// typeCases have two values in JSON, and as pyiceberg prints them.
var typeCases = []struct{ source, stored, a, b, want string }{
	{"bool", "boolean", "true", "false", "True False"},
	{"int8", "int", "-128", "127", ""},
	{"int16", "int", "-32768", "32767", ""},
	{"int32", "int", "-2147483648", "2147483647", ""},
	{"int64", "long", "-9223372036854775808", "9223372036854775807", ""},
	{"uint8", "int", "0", "255", ""},
	{"uint16", "int", "0", "65535", ""},
	{"uint32", "long", "0", "4294967295", ""},
	{"uint64", "decimal(20, 0)", "0", "18446744073709551615", ""},
	{"float32", "float", "-1.5", "-0.25", ""},
	{"float64", "double", "-1e+300", "0.1", ""},
	{"decimal(9,2)", "decimal(9, 2)", "-1.29", "1.28", ""},
	{"decimal(18,3)", "decimal(18, 3)", "-999999999999999.999", "0.001", ""},
	{"decimal(38,10)", "decimal(38, 10)", "-123456789012345678.0123456789", "1.0000000001", ""},
	{"date", "date", `"0001-01-01"`, `"9999-12-31"`, ""},
	{"time", "time", `"00:00:00"`, `"23:59:59.999999"`, ""},
	{"timestamp", "timestamp", `"1969-12-31 23:59:59.999999"`, `"9999-12-31 00:00:00"`, ""},
	{"timestamptz", "timestamptz", `"1970-01-01 00:30:00+01"`, `"2024-02-29 12:00:00Z"`, "1969-12-31 23:30:00+00:00 2024-02-29 12:00:00+00:00"},
	{"time_ns", "time", `"00:00:01"`, `"12:00:00.000001"`, ""},
	{"timestamp_ns", "timestamp", `"1969-01-01 00:00:00"`, `"2026-01-01 00:00:00.000001"`, ""},
	{"string", "string", `""`, `"../é %2F#?"`, ""},
	{"binary", "binary", `""`, `"AP8="`, `b'' b'\x00\xff'`},
	{"uuid", "uuid", `"00000000-0000-4000-8000-000000000001"`, `"f79c3e09-677c-4bbd-a479-3f349cb785e7"`, ""},
	{"json", "string", `[1]`, `{}`, ""},
	{"list<int8>", "list", "[]", "[1,null]", "[] [1, None]"},
	{"struct<a:uint8!,b:struct<c:list<string>>>", "struct", `{"a":1}`, `{"a":2,"b":{"c":["x"]}}`, "{'a': 1, 'b': None} {'a': 2, 'b': {'c': ['x']}}"},
	{"map<string,list<int64>>", "map", "[]", `[{"key":"k","value":[1]},{"key":"n"}]`, "[] [('k', [1]), ('n', None)]"},
}

func TestTypesAndTransforms(t *testing.T) {
	columns := "id:int64!"
	a := `{"id":0`
	b := `{"id":1`
	var want []string
	specs := map[string][]string{"none": nil}
	for i, c := range typeCases {
		name := fmt.Sprint("c", i)
		columns += "," + name + ":" + c.source
		a = fmt.Sprintf("%s,%q:%s", a, name, c.a)
		b = fmt.Sprintf("%s,%q:%s", b, name, c.b)
		want = append(want, c.stored+" "+cmp.Or(c.want, strings.ReplaceAll(c.a+" "+c.b, `"`, ""))+" None")
		if strings.HasPrefix(c.source, "decimal") { // a spec can have only one
			specs[name] = []string{name}
		} else if !strings.Contains(c.source, "<") && !strings.HasPrefix(c.source, "float") && c.source != "uint64" {
			specs["identity"] = append(specs["identity"], name)
		}
		if kind, _, _ := strings.Cut(c.stored, "("); slices.Contains([]string{"int", "long", "decimal", "string", "binary", "date", "time", "timestamp", "timestamptz", "uuid"}, kind) {
			specs["bucket"] = append(specs["bucket"], "bucket(1000003, "+name+")")
		}
		if slices.Contains([]string{"int8", "uint32", "decimal(38,10)", "string", "binary"}, c.source) {
			specs["truncate"] = append(specs["truncate"], "truncate(7, "+name+")")
		}
		for _, unit := range []string{"year", "month", "day", "hour"} {
			if strings.HasPrefix(c.source, "timestamp") || c.source == "date" && unit != "hour" {
				specs[unit] = append(specs[unit], unit+"("+name+")")
			}
		}
	}
	for name, spec := range specs {
		t.Run(name, func(t *testing.T) {
			f, files := newFixture(t, "rest"), "1"
			f.WriteFile("all.ndjson", a+"}\n"+b+"}\n{\"id\":2}\n")
			f.flags = []string{"--from", f.Path("all.ndjson")}
			if spec != nil {
				f.flags, files = append(f.flags, "--partition-by", strings.Join(spec, ",")), "3"
			}
			// The second run takes the types from the table, and rewrites the first one's manifest entries.
			for _, flags := range [][]string{{"--columns", columns}, {"--key", "again", "--mode", "replace"}} {
				f.run(0, flags...)
				f.expect("check_files(t)", files)
				got := f.python(`
rows = sorted(t.scan().to_arrow().to_pylist(), key=lambda r: r["id"])
for c in t.schema().fields[1:]: print(str(c.field_type).split("<")[0], *[r[c.name] for r in rows])`)
				if got != strings.Join(want, "\n") {
					t.Fatalf("got\n%s\nwant\n%s", got, strings.Join(want, "\n"))
				}
			}
			f.expect(`len(t.scan(row_filter="c16 < '1970-01-01T00:00:00'").to_arrow())`, "1")
		})
	}
}

// Files with short decimals and plain integers stay readable when their columns are widened.
func TestWidenedColumns(t *testing.T) {
	f := newFixture(t, "sqlite")
	f.WriteFile("wide.ndjson", `{"n":7,"d":-999999999999999999.99,"s":{"l":[1],"d":-0.1}}`+"\n"+`{"n":-7,"d":1.28,"s":{"l":[],"d":12.8}}`+"\n")
	f.flags = []string{"--from", f.Path("wide.ndjson")}
	f.run(0, "--columns", "n:int32,d:decimal(20,2),s:struct<l:list<int64>,d:decimal(25,1)>")
	f.expect(`*[(c.logical_type.type, c.converted_type, c.length) for c in pq.ParquetFile(t.io.new_input(t.scan().plan_files()[0].file.file_path).open()).schema]`,
		"('NONE', 'NONE', 0) ('DECIMAL', 'DECIMAL', 9) ('NONE', 'NONE', 0) ('DECIMAL', 'DECIMAL', 11)")
	f.expect("check_files(t)", "1")
	f.python(`t.update_schema().update_column("n", types.LongType()).update_column("d", types.DecimalType(30, 2)).commit()`)
	f.run(0, "--key", "widened", "--mode", "append")
	f.expect(`*[f"{r['n']} {r['d']} {r['s']['l']} {r['s']['d']}" for r in t.scan(row_filter="d < 0.00").to_arrow().to_pylist()]`,
		"7 -999999999999999999.99 [1] -0.1 7 -999999999999999999.99 [1] -0.1")
}

func TestNanoseconds(t *testing.T) {
	f := newFixture(t, "rest")
	f.WriteFile("orders.csv", "at,utc\n1969-12-31 23:59:59.999999999,1970-01-01 00:00:00.000000001Z\n")
	f.flags = []string{"--columns", "at:timestamp_ns,utc:timestamptz_ns", "--partition-by", "hour(at)"}
	f.run(65).Says("orders.csv", "59.999999999")
	f.name += "_v3"
	f.run(0, "--set", "sinks.0.iceberg.properties=[format-version=3]")
	f.expect(`*[c[0].value for c in t.scan().to_arrow().columns], t.scan().plan_files()[0].file.partition[0]`, "-1 1 -1")
}

func TestMatchesByName(t *testing.T) {
	f := newFixture(t, "sqlite")
	f.python(`catalog.create_namespace("shop")
catalog.create_table(name, pa.schema([("unused", pa.binary(3)), ("zip", pa.string()), pa.field("id", pa.int32(), False), ("x", pa.float64())]),
    location="` + f.Path("lake/t") + `", properties={"write.parquet.compression-codec": "snappy", "write.data.path": "` + f.Path("files") + `"})`)
	f.WriteFile("orders.csv", "ID,x,zip\n1,NaN,1.50\n,1,2\n3000000000,1,2\n")
	f.flags = []string{"--on-schema-change", "fail"} // or the column id would be widened
	f.run(65).Says("orders.csv")
	f.run(65, "--columns", "ID:int64,x:float64,zip:string").Says("orders.csv")
	f.run(0, "--on-bad-row", "reject", "--rejects-to", f.Path("rejects"))
	f.expect("t.scan().to_arrow().to_pylist(), check_files(t)", "[{'unused': None, 'zip': '1.50', 'id': 1, 'x': nan}] 1")
	f.expect(`pq.read_metadata(pq.ParquetDataset("`+f.Path("files")+`").files[0]).row_group(0).column(0).compression`, "SNAPPY")
}

func TestRejectsBeforeReading(t *testing.T) {
	for message, c := range map[string]struct{ alter, flags string }{
		`no column "name"`:    {alter: `t.update_schema().rename_column("name", "names").commit()`, flags: "--on-schema-change fail"},
		`"extra" is required`: {alter: `t.update_schema(True).add_column("extra", types.LongType(), required=True).commit()`},
		"fixed[2]":            {alter: `t.update_schema().delete_column("name").add_column("name", types.FixedType(2)).commit()`},
		"only Parquet":        {alter: `t.transaction().set_properties({"write.format.default": "orc"}).commit_transaction()`},
		"unsupported storage": {alter: `t.transaction().set_properties({"write.data.path": "oss://bucket/data"}).commit_transaction()`},
		"records of table":    {alter: `import shutil; shutil.rmtree(t.properties["clinkctl.metadata-to"].removeprefix("file:"))`},
		"--create-table":      {alter: `catalog.drop_table(name)`, flags: "--create-table=false"},
		"special characters":  {alter: `catalog.drop_table(name)`, flags: "--set sinks.0.iceberg.location=" + t.TempDir() + "/é"},
		"does not apply":      {alter: `catalog.drop_table(name)`, flags: "--partition-by day(id)"},
		"scale 0":             {alter: `catalog.drop_table(name)`, flags: "--partition-by id --columns id:uint64,name:string"},
		"second uuid":         {alter: `catalog.drop_table(name)`, flags: "--partition-by id,name --columns id:uuid,name:uuid"},
		"cannot be cast":      {flags: "--columns id:date,name:string"},
		"differs from":        {flags: "--partition-by name"},
		"already keeps":       {flags: "--set sinks.0.iceberg.metadata_to=" + t.TempDir()},
		"orphan_age":          {flags: "--set sinks.0.iceberg.orphan_age=1h"},
	} {
		t.Run(message, func(t *testing.T) {
			f := newFixture(t, "rest")
			f.run(0, f.other(7)...)
			f.python(c.alter)
			f.run(64, strings.Fields(c.flags)...).Says(message)
			if len(f.RunDirs()) > 0 {
				t.Error("a run was started")
			}
		})
	}
}

func TestMorePartitionsThanOpenFiles(t *testing.T) {
	f := newFixture(t, "sqlite")
	f.WriteFile("orders.csv", "id,the name,at\n0,a,2026-01-01\n1,b,2026-01-01\n2,a,2026-01-02\n3,,2026-02-01\n4,b,2026-01-01\n5,a,\n")
	f.run(0, "--partition-by", "the name,month(at) as m", "--max-folders", "1", "--checkpoint-rows", "6")
	f.expect(ids+", check_files(t), t.spec().fields[1].name", allIDs+" 4 m")
}

func TestIncrementalAndCheckpointCommits(t *testing.T) {
	f := newFixture(t, "sqlite")
	args := []string{"run", "--from", f.Path("*.csv"), "--to", f.to, "--table", f.name, "--incremental", "files", "--min-age", "0s",
		"--commit", "checkpoint", "--checkpoint-rows", "3"}
	f.call(0, args...)
	f.other(7)
	f.call(0, args...)
	f.expect(ids+", "+operations, "[0, 1, 2, 3, 4, 5, 7] append append append")
}
