package local_test

import (
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// converted returns the rows of a Parquet file as JSON, on one line.
func converted(w *harness.Workspace, name string) string {
	w.T.Helper()
	r := w.Run("export", w.Path(name), "-", "--format", "ndjson").Exits(0, "")
	return strings.ReplaceAll(strings.TrimSpace(r.Out), "\n", " ")
}

func TestSavedFormsGiveCleanValues(t *testing.T) {
	for name, c := range map[string]struct{ text, want string }{
		"day first":        {"v\n28/01/2026\n03/02/2026\n", `{"v":"2026-01-28"} {"v":"2026-02-03"}`},
		"month first":      {"v\n1/28/2026\n3/2/2026\n", `{"v":"2026-01-28"} {"v":"2026-03-02"}`},
		"other column":     {"a,b\n28.01.2026,03.02.2026\n", `{"a":"2026-01-28","b":"2026-02-03"}`},
		"either order":     {"v\n04/01/2026\n", `{"v":"04/01/2026"}`},
		"grouping commas":  {"id,v\n1,\"1,250.50\"\n2,19.99\n", `{"id":1,"v":1250.5000} {"id":2,"v":19.9900}`},
		"decimal commas":   {"v,id\n\"1,2\",3\n\"10,25\",4\n", `{"v":1.2000,"id":3} {"v":10.2500,"id":4}`},
		"grouping points":  {"a,b\n19.604,4.265.714\n1.200,5\n", `{"a":19604,"b":4265714} {"a":1200,"b":5}`},
		"grouping spaces":  {"id;v\n1;1 250,50\n", `{"id":1,"v":1250.5000}`},
		"currency":         {"v\n$1250.50\n$2\n", `{"v":1250.5000} {"v":2.0000}`},
		"three places":     {"v\n1.250\n2.500\n", `{"v":1.2500} {"v":2.5000}`},
		"codes":            {"a,b,c\n007,555 123 456,192.168.100.200\n", `{"a":"007","b":"555 123 456","c":"192.168.100.200"}`},
		"lists":            {"id,v\n1,\"3,1\"\n2,\"3,10\"\n", `{"id":1,"v":"3,1"} {"id":2,"v":"3,10"}`},
		"small sum":        {"shop,n\nA,2\nB,3\nTotal Wine,5\n", `{"shop":"A","n":2} {"shop":"B","n":3} {"shop":"Total Wine","n":5}`},
		"odd sizes":        {"k,a,b\nx,M,L\ny,4,3\n", `{"k":"x","a":"M","b":"L"} {"k":"y","a":"4","b":"3"}`},
		"padding":          {"id, v\n1, 9\n2, 10\n", `{"id":1,"v":9} {"id":2,"v":10}`},
		"final delimiter":  {"id,v,\n1,a,\n2,b,\n", `{"id":1,"v":"a"} {"id":2,"v":"b"}`},
		"control":          {"id\x01v\n1\x01a\n", `{"id":1,"v":"a"}`},
		"offset after GMT": {"v\n2026-03-05 09:00:00 GMT+2\n", `{"v":"2026-03-05T07:00:00Z"}`},
		"shop":             {"shop,n\nAldi,20\nLidl,35\nTotal Wine,17\n", `{"shop":"Aldi","n":20} {"shop":"Lidl","n":35} {"shop":"Total Wine","n":17}`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := harness.NewWorkspace(t)
			w.WriteFile("in.csv", c.text)
			w.Run("export", w.Path("in.csv"), w.Path("out.parquet")).Exits(0, "")
			assertText(t, converted(w, "out.parquet"), c.want)
		})
	}
}

func TestTwoReadingsAreRefused(t *testing.T) {
	for name, c := range map[string]struct{ text, choice, want string }{
		"points":       {"id,v\n1,869\n2,2.598\n", "a point thousands", `{"id":1,"v":869} {"id":2,"v":2598}`},
		"fractions":    {"id;v\n1;1.250\n", "a point separates", `{"id":1,"v":1.250000000}`},
		"beside IDs":   {"v,id\n1.250,12.345.678\n", "a point separates", `{"v":1.250000000,"id":"12.345.678"}`},
		"two columns":  {"a;b\n52.520;13.405\n", "a point separates", `{"a":52.520000000,"b":13.4050}`},
		"comma":        {"id;v\n1;1,250\n", "a comma separates", `{"id":1,"v":1.250000000}`},
		"local total":  {"k;v\na;1.000,50\nb;20,00\nTotal;1.020,50\n", "footer", `{"k":"a","v":1000.5000} {"k":"b","v":20.0000}`},
		"sparse units": {"k,a,b\n,$,-\nx,1,2\n", "units", `{"k":"x","a":1,"b":2}`},
		"total":        {"k,v\na,20\nb,35\nTotal,55\n", "footer", `{"k":"a","v":20} {"k":"b","v":35}`},
		"units":        {"id,v\n,$\n1,9\n2,20\n3,4\n", "units", `{"id":1,"v":9} {"id":2,"v":20} {"id":3,"v":4}`},
		"headers":      {"Details,,Values,\nid,city,a,b\n1,Oslo,9,1\n", "on line 2", `{"id":1,"city":"Oslo","a":9,"b":1}`},
		"repeated":     {"a,b\n1,2\na,b\n3,4\n", "equals the header", `{"a":1,"b":2} {"a":3,"b":4}`},
		"quotes":       {"id\tv\n1\t\"a\n2\tb\"\n", "quotes join", `{"id":1,"v":"\"a"} {"id":2,"v":"b\""}`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := harness.NewWorkspace(t)
			w.WriteFile("in.csv", c.text)
			export := []string{"export", w.Path("in.csv"), w.Path("out.parquet")}

			flags := w.Run(export...).Exits(65, "").FlagsAfter(c.choice)
			w.Run(append(export, flags...)...).Exits(0, "")
			assertText(t, converted(w, "out.parquet"), c.want)
		})
	}
}

func TestCopyRefusesChangedRows(t *testing.T) {
	t.Parallel()
	w := harness.NewWorkspace(t)
	long := "a,b\n" + strings.Repeat("1,\"x,y\"\n", 20_000)
	for _, text := range []string{long + "3\n", long + "3,4,5\n1,2\n", long + "a,b\n1,2\n", "k,v\na,20\nb,35\nTotal,55\n"} {
		w.WriteFile("in.csv", text)
		w.Run("export", w.Path("in.csv"), w.Path("out.csv")).Exits(65, "")
	}

	const spelled = "day,v\n28/01/2026,\"1,250.50\"\n"
	w.WriteFile("in.csv", spelled)
	r := w.Run("export", "-q", w.Path("in.csv"), "-", "--where", "true")
	assertQuiet(t, r)
	assertText(t, r.Out, spelled)
}

func TestJobRemembersNotations(t *testing.T) {
	t.Parallel()
	w := harness.NewWorkspace(t)
	night := func(key, row string) {
		w.WriteFile(key+".csv", "day;n;code\n"+row+"\n")
		w.Run("export", w.Path("{key}.csv"), w.Path("lake/{key}")+"/", "--format", "parquet", "--key", key).Exits(0, "")
	}

	night("1", "28/01/2026;1.250,50;x")
	night("2", "03/02/2026;1.250;28/01/2026")
	w.LoseState()
	night("3", "04/02/2026;7;1,5")
	assertText(t, converted(w, "lake/2/"), `{"day":"2026-02-03","n":1250.0000,"code":"28/01/2026"}`)
	assertText(t, converted(w, "lake/3/"), `{"day":"2026-02-04","n":7.0000,"code":"1,5"}`)
}

func TestSQLiteDeclaredTypeWins(t *testing.T) {
	t.Parallel()
	w := harness.NewWorkspace(t)
	w.ExecShop(`CREATE TABLE s (body text, gain integer, loose); INSERT INTO s VALUES ('hello', 9, 1), (CAST('world' AS blob), '', '')`)

	w.Run("export", w.ShopFlags()[1], w.Path("s.parquet"), "--table", "s").Exits(0, "")
	assertText(t, converted(w, "s.parquet"), `{"body":"hello","gain":9,"loose":"1"} {"body":"world","gain":null,"loose":""}`)
}

func TestPreviewReadsAddedColumn(t *testing.T) {
	t.Parallel()
	w := harness.NewWorkspace(t)
	for key, text := range []string{"id\n5\n", "id,v\n5,x\n"} {
		w.WriteFile("in.csv", text)
		w.Run("export", w.Path("in.csv"), w.Path("lake")+"/", "--format", "parquet", "--key", "ab"[key:key+1]).Exits(0, "")
	}
	w.Run("preview", w.Path("lake")+"/", "--where", "id = 5").Exits(0, "").Prints(`{"id":5,"v":null}`, `{"id":5,"v":"x"}`)
}

func TestRefusalsNameTheirCause(t *testing.T) {
	t.Parallel()
	w := harness.NewWorkspace(t)
	w.WriteFile("sales2026.csv", "v\n1\n")
	source := w.Path("sales2026.csv")

	for text, want := range map[string]string{
		"name:\u00a0a\nsource: {path: a.csv}\n": "job.yaml:1: invalid YAML: this line has a no-break space",
		"\n```yaml\nname: a\n```\n":             "job.yaml:2: invalid YAML: this line is a Markdown code fence",
	} {
		w.WriteFile("job.yaml", text)
		w.Run("run", w.Path("job.yaml")).Exits(64, "").Says(want)
	}

	w.Run("export", source, "postgres://127.0.0.1:1/db").Exits(64, "").Says("no digits")
	w.Run("export", source, "-", "--select", "lpad(CAST(v AS varchar), 2000000000, 'x') AS v").Exits(65, "").Says("too much text")
	if r := w.Run("export", source, "-", "--check", "count(*) > "+strings.Repeat("1 + ", 100_000)+"1").Exits(64, ""); len(r.Err) > 1000 {
		t.Errorf("the error has %d bytes", len(r.Err))
	}
}
