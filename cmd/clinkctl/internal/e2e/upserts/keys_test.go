package upserts

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

// declaredKeys has, for each column type, two JSON values that are easy to confuse.
var declaredKeys = map[string][2]string{
	"bool":              {"false", "true"},
	"int8":              {"-128", "127"},
	"int16":             {"-32768", "32767"},
	"int32":             {"-2147483648", "2147483647"},
	"int64":             {"9007199254740992", "9007199254740993"},
	"uint8":             {"0", "255"},
	"uint16":            {"0", "65535"},
	"uint32":            {"0", "4294967295"},
	"uint64":            {"18446744073709551614", "18446744073709551615"},
	"float32":           {"0.1", "0.10000001"},
	"float64":           {"0.3", "0.30000000000000004"},
	"decimal(38,2)":     {"9007199254740992.01", "9007199254740992.10"},
	"string":            {`"a"`, `"A"`},
	"binary":            {`"/w=="`, `"/wA="`},
	"uuid":              {`"00000000-0000-0000-0000-00000000000A"`, `"00000000-0000-0000-0000-0000000000aa"`},
	"date":              {`"1969-12-31"`, `"9999-12-31"`},
	"time":              {`"01:02:03"`, `"01:02:03.000001"`},
	"time_ns":           {`"01:02:03"`, `"01:02:03.000001"`},
	"timestamp":         {`"2050-01-02 00:00:00"`, `"2050-01-02 00:00:00.001"`},
	"timestamp_ns":      {`"2050-01-02 00:00:00"`, `"2050-01-02 00:00:00.001"`},
	"timestamptz":       {`"2050-01-02T00:00:00Z"`, `"2050-01-02T00:00:00+01:00"`},
	"timestamptz_ns":    {`"2050-01-02T00:00:00Z"`, `"2050-01-02T00:00:00+01:00"`},
	"json":              {`{"a":1}`, `{"A":1}`},
	"list<string>":      {`["a"]`, `["A"]`},
	"struct<a:string>":  {`{"a":"a"}`, `{"a":"A"}`},
	"map<string,int32>": {`{"a":1}`, `{"A":1}`},
}

// createdKeys loads a new table whose key has columns of the given types, and then updates, moves and deletes its rows.
func createdKeys(t *testing.T, at target, types ...string) {
	f := newFixture(t, at)
	var key, columns []string
	var fields [2]string
	for i, declared := range types {
		name := fmt.Sprint("k", i)
		key = append(key, name)
		columns = append(columns, name+":"+declared)
		for row, value := range declaredKeys[declared] {
			fields[row] += fmt.Sprintf("%q:%s,", name, value)
		}
	}

	creation := ", create_table: true"
	if at.backend == "redis" {
		creation = ", redis: {value: hash}"
	}
	f.WriteFile("job.yaml", fmt.Sprintf(`source: {path: %q, columns: "%s,id:int64"}
sinks: [{to: %q, table: %q, mode: upsert, primary_key: [%s]%s, delete_missing: true}]`,
		f.Path("in.ndjson"), strings.Join(columns, ","), f.url(f.address), f.names[0], strings.Join(key, ","), creation))
	for run, ids := range [][]int64{{1, 2}, {3}} {
		var text string
		for row, id := range ids {
			text += fmt.Sprintf("{%s\"id\":%d}\n", fields[row], id)
		}
		f.WriteFile("in.ndjson", text)
		f.Call(production.Wiring(), "run", f.Path("job.yaml"), "--key", fmt.Sprint(run)).Exits(0, "")
		assertEqual(t, ids, slices.Sorted(slices.Values(f.ids())))
	}
	f.Verify(f.Path("job.yaml"), "--source", "--key", "1")

	changelog := strings.NewReplacer(", delete_missing: true", "", "id:int64", "id:int64,__row_kind:string")
	f.WriteFile("job.yaml", changelog.Replace(f.ReadFile("job.yaml")))
	change := func(kind string, row, id int) string {
		return fmt.Sprintf("{%s\"id\":%d,\"__row_kind\":%q}\n", fields[row], id, kind)
	}
	for run, step := range []struct {
		changes string
		want    []int64
	}{
		{change("update_before", 0, 3) + change("update_after", 1, 4), []int64{4}},
		{change("insert", 0, 5), []int64{4, 5}},
		{change("delete", 0, 5) + change("delete", 1, 4), nil},
	} {
		f.WriteFile("in.ndjson", step.changes)
		f.Call(production.Wiring(), "run", f.Path("job.yaml"), "--key", fmt.Sprint(2+run)).Exits(0, "")
		assertEqual(t, step.want, slices.Sorted(slices.Values(f.ids())))
	}
}

func everyKeyType(t *testing.T, newTarget func(*testing.T) target) {
	t.Parallel()
	keys := [][]string{{"uuid", "string", "binary", "date", "int64", "decimal(38,2)", "json"}}
	for declared := range declaredKeys {
		keys = append(keys, []string{declared})
	}
	for _, types := range keys {
		t.Run(strings.Join(types, " "), func(t *testing.T) {
			t.Parallel()
			createdKeys(t, newTarget(t), types...)
		})
	}
}
