//go:build integration && !slim

package iceberg

import "testing"

func TestAddedNestedFields(t *testing.T) {
	f := newFixture(t, "sqlite")
	f.flags = append(f.flags, "--mode", "upsert", "--primary-key", "id")
	f.load(0, "a.ndjson", `{"id":1,"u":{"a":1,"tags":[]},"l":[{"x":1}]}`)
	const grown = `{"id":2,"u":{"b":{"c":"x"},"a":2,"tags":[1],"later":null},"l":[{"y":true}]}`
	f.load(64, "b.ndjson", grown, "--on-schema-change", "fail").Says("--on-schema-change add")
	f.load(0, "b.ndjson", grown, "--on-schema-change", "add").Says("ADD COLUMN `l`.`element`.`y` boolean")
	for _, id := range []string{"3", "4", "5", "6", "7", "8", "9", "10"} {
		f.load(0, id+".ndjson", `{"id":`+id+`,"u":{"later":7},"l":[]}`, "--on-schema-change", "evolve")
	}
	f.maintain() // it rewrites the files that lack the fields
	f.expect(`len(t.scan().plan_files()), [(*r["u"].values(), r["l"]) for r in t.scan().to_arrow().sort_by("id").to_pylist()[:3]]`,
		"1 [(1, '[]', None, None, [{'x': 1, 'y': None}]), (2, '[1]', {'c': 'x'}, None, [{'x': None, 'y': True}]), (None, None, None, 7, [])]")
}

func TestAdviceForNestedValue(t *testing.T) {
	for value, field := range map[string]string{"1.5": "decimal(38,9)", "true": "json"} {
		f := newFixture(t, "sqlite")
		f.flags = append(f.flags, "--on-schema-change", "evolve")
		f.load(0, "a.ndjson", `{"l":[{"q":1,"later":null}]}`)
		row, declaration := `{"l":[{"q":`+value+`,"later":null}]}`, "l_2:list<struct<q:"+field+">> from=l"
		f.load(65, "b.ndjson", row).Says("--on-schema-change evolve --type '" + declaration + "'")
		f.load(0, "b.ndjson", row, "--type", declaration)
		f.load(0, "c.ndjson", row, "--type", declaration)
		f.expect(`*[str(l[0]["q"]).rstrip("0") for l in t.scan().to_arrow()["l_2"].to_pylist() if l]`, value+" "+value)
	}
}

func TestNestedFieldsOfTypedSource(t *testing.T) {
	for _, policy := range []string{"evolve", "follow"} {
		f := newFixture(t, "sqlite")
		for _, night := range []struct{ name, columns, row string }{
			{"a", "id:int64,u:struct<n:int32>,m:map<string,struct<x:int32>>", `{"id":1,"u":{"n":1},"m":{"k":{"x":1}}}`},
			{"b", "id:int64,u:struct<b:int8,n:int64>,m:map<string,struct<x:int32,y:bool>>", `{"id":2,"u":{"b":3,"n":5000000000},"m":{"k":{"y":true}}}`},
		} {
			f.WriteFile(night.name+".ndjson", night.row)
			file := f.Path(night.name + ".parquet")
			f.call(0, "run", "--from", f.Path(night.name+".ndjson"), "--columns", night.columns, "--to", file)
			f.run(0, "--name", "job", "--from", file, "--key", night.name, "--on-schema-change", policy)
		}
		f.expect(`[(*r["u"].values(), *r["m"][0][1].values()) for r in t.scan().to_arrow().sort_by("id").to_pylist()]`,
			"[(1, None, 1, None), (5000000000, 3, None, True)]")
	}
}
