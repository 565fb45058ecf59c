//go:build linux

package compat

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// facts is a set of one-line observations of the binary.
type facts map[string]bool

func (f facts) add(format string, args ...any) { f[fmt.Sprintf(format, args...)] = true }

// golden returns the facts of the releases. A release's file has only those that earlier files lack.
// With -record it first stores f as the facts of that release, and leaves out later releases.
func (f facts) golden(t *testing.T, name string) (all []string) {
	for _, release := range Releases() {
		file := filepath.Join("testdata", release, name+".txt")
		if release == *recording {
			var text strings.Builder
			for _, fact := range slices.Sorted(maps.Keys(f)) {
				if !slices.Contains(all, fact) {
					fmt.Fprintln(&text, fact)
				}
			}
			check(t, os.WriteFile(file, []byte(text.String()), 0o644))
		}
		if offers(release) {
			data, err := os.ReadFile(file)
			check(t, err)
			all = append(all, strings.FieldsFunc(string(data), func(r rune) bool { return r == '\n' })...)
		}
	}
	return all
}

// require checks that every fact of the releases still holds. New facts are allowed.
func (f facts) require(t *testing.T, name string) {
	t.Helper()
	for _, fact := range f.golden(t, name) {
		if !f[fact] {
			t.Errorf("no longer true: %s", fact)
		}
	}
}

func decode(t *testing.T, text string) (v map[string]any) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &v); err != nil {
		t.Fatalf("%v:\n%s", err, text)
	}
	return v
}

// leaves visits the scalars of a JSON value.
func leaves(path string, v any, visit func(path string, v any)) {
	switch v := v.(type) {
	case nil:
	case map[string]any:
		for key, field := range v {
			leaves(path+"."+key, field, visit)
		}
	case []any:
		for _, element := range v {
			leaves(path+"[]", element, visit)
		}
	default:
		visit(path, v)
	}
}

// Each setting has the same effect on the plan and its digest, as a flag and as a variable. The job spells
// out the defaults that the releases had, as the upgrade guide advises for keeping its digests.
func TestInterfaceSettings(t *testing.T) {
	t.Parallel()
	w, f := newWorkspace(t, "settings"), facts{}
	w.write("in.csv", input)
	w.write("other.csv", input)
	w.write("orders.yaml", "source: {path: in.csv, keep_spelling: false}\nsinks: [{to: out/, replace: never}]\non_schema_change: fail\n")
	pinned := regexp.MustCompile(`^\.(job\..*|plan_digest|state|grace|key|again)$`)
	plan := func(args string, env ...string) facts {
		values := facts{}
		leaves("", decode(t, w.ok("plan orders.yaml --json"+args, env...)), func(path string, v any) {
			if pinned.MatchString(path) {
				values.add("%s = %v", path, v)
			}
		})
		return values
	}
	defaults := plan("")
	for value := range defaults {
		f.add("default: %s", value)
	}
	cases := []string{
		"name=other", "from=other.csv", "from-format=lines", "columns=id:int32!,amount:decimal(9,3)",
		"sample-rows=5", "source-split-bytes=64MiB", "to=one.csv replace=ours", "format=parquet",
		"format=ndjson", "layout=dir", "marker=_SUCCESS", "partition-by=city,day max-folders=9",
		"max-file-bytes=64MiB", "subtasks=3", "checkpoint-bytes=64MiB", "checkpoint-rows=7",
		"on-empty=write", "on-bad-row=reject rejects-to=bad/ max-rejects=3",
		"on-pending=abort commit-wait=5s max-run=1h max-downtime=2h state=elsewhere grace=3s",
		"guarantee=exactly_once key=k",
	}
	// These do not appear in the plan. TestInterfaceOutput covers the events and metrics variables.
	invalid := []string{"again", "wait", "workers", "progress", "log-format"}
	if offers(second) {
		w.write("in.txt", "Orders\nid;note\n1;NA\n")
		w.write("day=1/in.csv", input)
		w.insertOrders(1, 2, 0)
		cases = append(cases,
			"where=amount>2 select=id,city", "partition-by=month(day)", "commit=checkpoint checkpoint-interval=1m",
			"from=in.txt from-format=csv delimiter=; skip=1 null=NA encoding=windows-1252 compression=none",
			"from=day=1/in.csv hive-partitioning=false", "from=day=1/in.csv hive-partitioning=true",
			"expect-rows=8 min-rows=2", "on-schema-change=add",
			"on-source-change=fail key=k", "guarantee=at_least_once", "guarantee=effectively_once",
			"incremental=files start-from=2026-01-01 min-age=5m on-changed-file=skip",
			"from=sqlite://shop.db from-table=orders", "from=sqlite://shop.db query=VALUES(1)",
			"from=sqlite://shop.db from-table=orders incremental=cursor cursor=at lag=5m cursor-zone=UTC")
		// Neither do these, or they need a table.
		invalid = append(invalid, "lease", "table", "mode", "primary-key", "delete-missing", "create-table", "temporal")
		w.run(64, "run orders.yaml --key k", variable("staging=invalid://spool"))
	}
	if offers(third) {
		w.write("dump.tsv", "1\t\\N\n")
		cases = append(cases,
			"type=city:binary", "output-compression=gzip", "format=parquet output-compression=snappy",
			"on-schema-change=evolve", "no-header=true skip-footer=1",
			"skip-after-header=1", "repeated-headers=skip",
			"from=dump.tsv dump=postgres no-header=true columns=id,note",
			"from=sqlite://shop.db from-table=orders zero-dates=null",
			"from=sqlite://shop.db from-tables=* exclude-tables=tmp_* to=out/{table}/ key=k")
		invalid = append(invalid, "timeout", "on-constraint", "replace-where", "version-column", "queue", "step-bytes", "create-slot")
	}
	if offers(fourth) {
		w.write("in.json", `{"result":{"items":[{"id":1}]}}`)
		w.writeWorkbook("in.xlsx")
		cases = append(cases,
			"from=in.json json-records=result.items", "from=in.xlsx sheet=Orders", "on-schema-change=follow",
			"from=sqlite://shop.db from-table=orders cursor=id lag=0s", "to=one.dat layout=file")
	}
	if offers(sixth) {
		cases = append(cases, "to=out/{key:%Y}/{key:%m%d}/ key=2026-11-30")
	}
	for _, settings := range cases {
		args, env := "", []string{}
		for setting := range strings.FieldsSeq(settings) {
			args, env = args+" --"+setting, append(env, variable(setting))
		}
		values := plan(args)
		if fromEnv := plan("", env...); !maps.Equal(values, fromEnv) {
			t.Errorf("%s gives %v, but the flags give %v", env, fromEnv, values)
		}
		for value := range values {
			if !defaults[value] || strings.HasPrefix(value, ".plan_digest") {
				f.add("%s: %s", settings, value)
			}
		}
	}
	f.require(t, "settings")

	for _, name := range invalid {
		w.run(64, "run orders.yaml --key k", variable(name+"=invalid"))
	}
}

func variable(setting string) string {
	name, value, _ := strings.Cut(setting, "=")
	return "CLINKCTL_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_")) + "=" + value
}

// A changed digest would make a committed key look like a different job.
func TestInterfacePlanDigests(t *testing.T) {
	t.Parallel()
	w, f := newWorkspace(t, "digests"), facts{}
	w.write("in.csv", input)
	w.write("in.ndjson", `{"id":1,"tags":["a"]}`+"\n")
	jobs := []string{
		"source: {path: '*.csv', csv: {trim: true, 'null': [NA], max_field: 1MiB}}, sinks: [{to: out/, csv: {delimiter: ';', compression: gzip}}]",
		"source: {path: in.ndjson, ndjson: {duplicates: last, max_record: 1MiB}}, sinks: [{to: out/, format: parquet}]",
		"source: {path: in.csv, columns: [{name: n, from: id, type: int64}, {name: f, type: string, value: '{file}'}]}, sinks: [{to: out/}]",
		"source: {path: in.csv}, sinks: [{to: out/, format: parquet, parquet: {compat: true}}]",
		"source: {path: in.csv}, sinks: [{to: out/, format: parquet, parquet: {compression: snappy, row_group_bytes: 8MiB}}]",
		"source: {path: in.csv}, sinks: [{to: b/, manifest_to: manifests/}, {to: a/, format: ndjson}]",
		"source: {path: in.csv}, sinks: [{to: 'out/{region}/{key}/'}], vars: {region: eu}",
		"source: {path: in.csv}, sinks: [" + s3Table + "]",
		"source: {path: in.csv}, sinks: [{to: 's3://lake/out/', s3: {part_size: 16MiB, checksum: crc32c, retries: 2, sse: AES256, acl: private, storage_class: STANDARD_IA, tags: [a=b], metadata: [c=d]}}]",
	}
	if offers(second) {
		w.write("more/in.csv", input)
		w.write("eu/in.csv", "Orders\nday;amount\n30.11.2026;1,5\n01.12.2026;1.000,25\n")
		w.insertOrders(1, 2, 0)
		jobs = append(jobs,
			"source: {path: eu/in.csv}, sinks: [{to: out/, format: parquet, parquet: {encodings: compact}}]",
			"source: {path: eu/in.csv, columns: [{name: day, type: date, format: '%d.%m.%Y'}, {name: amount, type: 'decimal(9,2)', decimal: ',', thousands: '.'}]}, sinks: [{to: out/, csv: {excel: true}}]",
			"source: {path: [in.csv, 'more/*.csv'], detect: false}, sinks: [{to: out/}]",
			"source: {path: in.csv}, select: 'id AS n, CAST(amount AS DOUBLE) AS x, day', where: \"city LIKE 'O%' AND day >= DATE '2026-01-02'\", sinks: [{to: out/, partition_by: [year(day)]}]",
			"source: {command: [cat, in.csv], format: csv}, sinks: [{to: out/}]",
			"source: {path: '-', format: ndjson}, expect_rows: 1, sinks: [{to: out/}]",
			"source: {path: 'sqlite://shop.db', query: 'SELECT id FROM orders WHERE at > {key}'}, sinks: [{to: out/}]",
			"CREATE TABLE a (id BIGINT, day DATE) WITH (connector='file', path='in.csv'); CREATE TABLE b (id BIGINT) WITH (connector='parquet', path='out/'); INSERT INTO b SELECT id FROM a WHERE day > DATE '2026-01-01';")
	}
	if offers(third) {
		jobs = append(jobs,
			"source: {path: in.csv, types: ['id:string'], csv: {skip_footer: 1, repeated_headers: skip}}, sinks: [{to: out/}]",
			"source: {path: in.csv}, select: \"* EXCLUDE (city), CASE WHEN amount * 2 > 5 THEN upper(city) END AS large\", sinks: [{to: out/}]",
			"source: {path: 'sqlite://shop.db', tables: ['*'], exclude_tables: ['tmp_*']}, sinks: [{to: 'out/{table}/dt={key}/'}]",
			"source: {path: 'sqlite://shop.db', tables: [orders]}, tables: [{match: orders, columns: id, where: id > 1}], sinks: [{to: 'out/{schema}/{table}.csv'}]",
			"CREATE TABLE a WITH (connector='file', path='in.csv'); CREATE TABLE b WITH (connector='parquet', path='out/') AS SELECT id + 1 AS next FROM a;")
	}
	if offers(fourth) {
		w.write("in.json", `{"items":[{"id":1,"user":{"name":"Ada"}}]}`)
		w.writeWorkbook("in.xlsx")
		jobs = append(jobs,
			"source: {path: in.xlsx, xlsx: {sheet: Orders, skip_footer: 1, 'null': ['#N/A']}}, sinks: [{to: out/}]",
			"source: {path: in.json, ndjson: {records: items}}, select: 'id, user.name AS name', sinks: [{to: out/}]",
			"source: {path: in.csv}, select: \"sha256(getenv('SALT') || city) AS city\", sinks: [{to: out/}]",
			"source: {path: in.csv}, sinks: [{to: out/, file_name: 'P_{key}_{part:4}.dat', first_part: 7, marker: 'P_{part:4}.ok'}]",
			"source: {path: in.csv}, sinks: [{to: 'out/dt={key}/', metadata_to: records/}]")
	}
	if offers(fifth) {
		w.writeKey()
		jobs = append(jobs,
			"source: {path: in.csv}, sinks: [{to: out/, pgp: {encrypt_to: test.key}}]",
			"source: {path: in.csv}, sinks: [{to: out/}], on_incomplete: fail")
	}
	if offers(sixth) {
		jobs = append(jobs,
			"source: {path: in.csv}, sinks: [{to: out/, csv: {line_ending: crlf, quoting: all, encoding: windows-1252}}]")
	}
	if offers(seventh) {
		jobs = append(jobs,
			"defaults: 2, source: {path: in.csv}, sinks: [{to: out/}], checks: ['count(*) > 0']",
			"defaults: 2, source: {path: in.csv}, sinks: [{to: out/, format: ndjson}]",
			"defaults: 2, source: {path: in.csv}, sinks: [{to: out/, format: parquet}]",
			"defaults: 2, source: {path: in.csv}, where: id > 1, sinks: [{to: 'out-{key}.tsv'}]",
			"defaults: 2, source: {path: in.csv}, sinks: [{to: 'out-{key}.xlsx'}]",
			"defaults: 2, source: {path: in.csv}, sinks: [{to: 'out-{key}.dat', format: csv}]",
			"defaults: 2, source: {path: in.xlsx}, sinks: [{to: 'out-{key}.json'}]",
			"defaults: 2, source: {path: '-'}, sinks: [{to: out/}]",
			"defaults: 2, source: {path: 'sqlite://shop.db', table: orders}, sinks: [{to: out/, format: ndjson}]",
			"defaults: 2, source: {path: 'sqlite://shop.db'}, sinks: [{to: 'out/{table}/'}]")
	}
	for _, job := range jobs {
		w.write("orders.yaml", "{"+job+"}")
		file := "orders.yaml"
		if strings.HasSuffix(job, ";") {
			file = "orders.sql"
			w.write(file, job)
		}

		// The upgrade guide's settings restore the digest of a job that had the earlier defaults.
		args := "plan " + file + " --key k --json"
		if !strings.HasPrefix(job, "defaults: 2") {
			args += oldSpelling
		}
		f.add("%s: %s", job, decode(t, w.ok(args, "SALT=pepper"))["plan_digest"])
	}
	f.require(t, "digests")
}

// A changed name of a commit record or claim would export a committed key again.
func TestInterfaceMarkNames(t *testing.T) {
	t.Parallel()
	w, f := newWorkspace(t, "marks"), facts{}
	w.write("in.csv", input)
	w.write("two.yaml", "source: {path: in.csv}\nsinks: [{to: b/}, {to: a/}]\n")
	for dir, digit := range map[string]string{"a/.clinkctl": "a", "b/.clinkctl": "b", "a/.clinkctl/set-dir": "c"} {
		w.write(dir+"/id", strings.Repeat(digit, 32)+"\n")
	}
	seen := map[string]bool{}
	runs := []string{
		"--to a/ --key 2026-11-30", "--to a/ --key 2026-11-30 --again 1", `--to a/ --key größe/"1"`,
		"--to a/one.csv --key file", "--to a/dir --layout dir --key dir", "two.yaml --key two",
		"--to b/ --on-bad-row reject --rejects-to a/ --key rejects",
	}
	if offers(second) {
		w.insertOrders(1, 2, 0)
		runs = append(runs,
			"--to a/ --key chain --commit checkpoint --checkpoint-rows 4", "--to a/ --key 2026-11-30 --overwrite",
			"--to a/ --incremental files --start-from beginning",
			"--to a/ --from sqlite://shop.db --from-table orders --incremental cursor --cursor id --lag 0s --start-from beginning")
	}
	if offers(third) {
		for i, dir := range []string{"c", "d", "d/orders", "e", "e/orders"} {
			w.write(dir+"/.clinkctl/id", strings.Repeat(fmt.Sprint(i+1), 32)+"\n")
		}
		const tables = " --from sqlite://shop.db --from-tables orders"
		runs = append(runs,
			"--to c/ --name filtered --where id>1 --incremental files --start-from beginning",
			"--to d/{table}/ --key tables"+tables,
			"--to e/{table}/ --incremental cursor --cursor id --lag 0s --start-from beginning"+tables)
	}
	if offers(fourth) {
		w.write("f/.clinkctl/id", strings.Repeat("f", 32)+"\n")
		runs = append(runs, "--to f/ --name parts --key k --set sinks.0.file_name=P_{key}_{part:4}.dat")
	}
	for _, args := range runs {
		w.ok("run "+args+sameFile(), "CLINKCTL_FROM=in.csv")
		for name := range w.contents("") {
			startsIndex := strings.Contains(name, "/index-") && strings.HasSuffix(name, "-000001")
			isPinned := strings.Contains(name, "/key-") || strings.Contains(name, "/parts-") || startsIndex
			if isPinned && !seen[name] {
				seen[name] = true
				f.add("%s: %s", args, name)
			}
		}
	}
	f.require(t, "marks")
}
