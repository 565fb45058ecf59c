package local_test

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

const hiddenColumn = "name=value directory"

// dataFiles returns the directory and the content of each data file below a directory.
func dataFiles(t *testing.T, root string) (text string) {
	t.Helper()
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || !strings.HasPrefix(entry.Name(), "sub") {
			return err
		}
		data, err := os.ReadFile(path)
		text += fmt.Sprintf("%s: %s", strings.TrimPrefix(filepath.Dir(path), root+"/"), data)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(text)
}

func assertQuiet(t *testing.T, r harness.Result) {
	t.Helper()
	if r.Exits(0, ""); r.Err != "" {
		t.Errorf("the run is not quiet:\n%s", r.Err)
	}
}

func assertText(t *testing.T, got, want string) {
	t.Helper()
	if got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

// withFlags returns a command in which some flags replace those of the same names.
func withFlags(args, flags []string) []string {
	args = slices.Clone(args)
	for pair := range slices.Chunk(flags, 2) {
		if at := slices.Index(args, pair[0]); at >= 0 && pair[0] != "--set" && pair[0] != "--type" {
			args[at+1] = pair[1]
		} else {
			args = append(args, pair...)
		}
	}
	return args
}

func TestHiddenColumnAdvice(t *testing.T) {
	for _, c := range []struct {
		name, source, folder string
		flags                []string
		want                 string
	}{
		{"copied CSV", "in.csv", "date", nil, "date=k: id,v,date_value\n1,a,2026-11-29"},
		{"copied NDJSON", "in.ndjson", "date", nil, `date=k: {"id":1,"date_value":"x"}`},
		{"other case", "in.csv", "DATE", []string{"--where", "id > 0"}, "DATE=k: id,v,date_value\n1,a,2026-11-29"},
		{"select list", "in.csv", "date", []string{"--select", "date, id + 1 AS date_dir"}, "date_dir_2=k: date,date_dir\n2026-11-29,2"},
		{"variable", "in.csv", "{r}/n", []string{"--select", "id + 1 AS n", "--var", "r=eu"}, "eu/n_dir=k: n\n2"},
		{"masks", "in.csv", "v", []string{"--select", "* EXCLUDE (date) REPLACE (upper(v) AS v)"}, "v_dir=k: id,v\n1,A"},
		{"listed", "in.csv", "date", []string{"--columns", "date,id"}, "date=k: id,date_value\n1,2026-11-29"},
		{"declared", "in.csv", "date", []string{"--columns", "id:int64,v:string,date:date", "--select", "date, id"}, "date_dir=k: date,id\n2026-11-29,1"},
		{"declared alias", "in.csv", "n", []string{"--columns", "id:int64", "--select", "id AS n"}, "n_dir=k: n\n1"},
		{"partition", "in.csv", "v", []string{"--partition-by", "v"}, "v_dir=k/v=a: id,date\n1,2026-11-29"},
		{"derived partition", "in.csv", "m", []string{"--partition-by", "month(date) AS m"}, "m_dir=k/m=2026-11: id,date,v\n1,2026-11-29,a"},
		{"base of a partition", "in.csv", "date", []string{"--partition-by", "year(date)"}, "date_dir=k/date_year=2026: id,date,v\n1,2026-11-29,a"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			w := harness.NewWorkspace(t)
			w.WriteFile("in.csv", "id,date,v\n1,2026-11-29,a\n")
			w.WriteFile("in.ndjson", `{"id":1,"date":"x"}`+"\n")
			args := append([]string{"run", "-q", "--from", w.Path(c.source), "--to", w.Path("lake/"+c.folder+"={key}") + "/", "--key", "k"}, c.flags...)

			code := 65
			if c.name == "derived partition" {
				code = 64
			}
			flags := w.Run(args...).Exits(code, "").FlagsAfter(hiddenColumn)
			if strings.Contains(flags[1], "/eu/") {
				t.Errorf("%s has the value of a variable", flags[1])
			}

			w.LoseState()
			if err := os.RemoveAll(w.Path("lake")); err != nil {
				t.Fatal(err)
			}

			assertQuiet(t, w.Run(withFlags(args, flags)...))
			assertText(t, dataFiles(t, w.Path("lake")), c.want)
		})
	}
}

func TestHiddenColumnAtSecondDestination(t *testing.T) {
	t.Parallel()
	w := harness.NewWorkspace(t)
	w.WriteFile("in.csv", "id,date\n1,x\n")
	args := []string{"run", "-q", "--from", w.Path("in.csv"), "--select", "date", "--to", w.Path("plain") + "/"}

	flags := w.Run(append(args, "--key", "1", "--set", "sinks.1.to="+w.Path("lake/date={key}")+"/")...).Exits(65, "").FlagsAfter(hiddenColumn)
	w.Run(slices.Concat(args, []string{"--key", "1"}, flags)...).Exits(0, "")
	assertText(t, dataFiles(t, w.Path("lake")), "date_dir=1: date\nx")
}

func TestDirectoryMayRepeatColumn(t *testing.T) {
	for _, format := range []string{"csv", "ndjson", "parquet"} {
		t.Run(format, func(t *testing.T) {
			t.Parallel()
			w := harness.NewWorkspace(t)
			night := func(key, rows string) harness.Result {
				w.WriteFile(key+".csv", "id,date\n"+rows)
				return w.Run("run", "-q", "--from", w.Path("{key}.csv"), "--to", w.Path("lake/date={key}")+"/", "--format", format, "--key", key)
			}

			assertQuiet(t, night("2026-11-28", "1,2026-11-28\n"))
			assertQuiet(t, night("2026-11-29", "2,2026-11-29\n"))
			night("2026-11-30", "3,2026-11-30\n4,2026-11-29\n").Exits(65, "").Says(hiddenColumn)
			assertQuiet(t, night("2026-11-30", "3,2026-11-30\n"))
		})
	}
}

func TestHiddenNewColumn(t *testing.T) {
	t.Parallel()
	w := harness.NewWorkspace(t)
	night := func(key, text string) harness.Result {
		w.WriteFile(key+".csv", text)
		return w.Run("run", "-q", "--from", w.Path("{key}.csv"), "--to", w.Path("lake/dt={key}")+"/", "--format", "parquet",
			"--on-schema-change", "add", "--key", key)
	}

	assertQuiet(t, night("1", "id\n1\n"))
	night("2", "id,dt\n2,x\n").Exits(65, "").Says(hiddenColumn)
}

// printed returns what a job writes to standard output, without the header.
func printed(w *harness.Workspace, source string, flags ...string) string {
	w.T.Helper()
	r := w.Run(append([]string{"run", "-q", "--from", w.Path(source), "--to", "-"}, flags...)...).Exits(0, "")
	_, rows, _ := strings.Cut(r.Out, "\n")
	return strings.TrimSpace(rows)
}

func TestLossyCast(t *testing.T) {
	t.Parallel()
	w := harness.NewWorkspace(t)
	w.WriteFile("in.csv", "n,ts\n1.255,2024-11-19 10:00:00.1234567\n")
	w.WriteFile("in.ndjson", `{"n":1.255,"ts":"2024-11-19T10:00:00.1234567"}`+"\n")
	notice := w.Run("run", "--from", w.Path("in.csv"), "--to", w.Path("in.parquet")).Exits(0, "")
	assertText(t, printed(w, "in.csv", notice.FlagsAfter("if you use Spark")...), "1.255,2024-11-19 10:00:00.123456")

	for _, source := range []string{"in.csv", "in.ndjson", "in.parquet"} {
		for _, c := range []struct{ column, declared, want string }{
			{"ts", "ts:timestamp", "2024-11-19 10:00:00.123456"},
			{"n", "n:decimal(9,2)", "1.26"},
			{"n", "n:int64", "1"},
		} {
			flags := []string{"--select", c.column, "--type", c.declared}
			if source == "in.parquet" {
				flags[3] += " cast=exact"
			}
			r := w.Run(append([]string{"run", "--from", w.Path(source), "--to", w.Path("out") + "/"}, flags...)...).Exits(65, "")
			assertText(t, printed(w, source, append(flags, r.FlagsAfter("truncate a time")...)...), c.want)
		}
	}

	// The flag keeps the column's other options.
	w.WriteFile("local.csv", "a;b\n1.001,255;19.11.2024 10:00:00.1234567\n")
	flags := []string{"--type", "n:decimal(9,2) thousands=. decimal=, from=a", "--type", "b:timestamp format=%d.%m.%Y %H:%M:%S"}
	for range 2 {
		r := w.Run(append([]string{"run", "--from", w.Path("local.csv"), "--to", "-"}, flags...)...).Exits(65, "")
		flags = append(flags, r.FlagsAfter("truncate a time")...)
	}
	assertText(t, printed(w, "local.csv", flags...), "1001.26,2024-11-19 10:00:00.123456")

	w.WriteFile("nested.ndjson", `{"l":[0.125,0.135]}`+"\n")
	assertText(t, printed(w, "nested.ndjson", "--type", "l:list<decimal(3,2)> cast=lossy"), `"[0.12,0.14]"`)
	assertText(t, printed(w, "in.csv", "--columns", "n:decimal(9,2)", "--type", "n:decimal(9,1) cast=lossy"), "1.3")
	w.Run("run", "--from", w.Path("in.csv"), "--to", "-", "--type", "n:decimal(2,2) cast=lossy").Exits(65, "")
}

func TestLossyCastEndsWithItsFlag(t *testing.T) {
	t.Parallel()
	w := harness.NewWorkspace(t)
	night := func(key string, flags ...string) harness.Result {
		w.WriteFile(key+".csv", "ts\n2024-11-19 10:00:00.1234567\n")
		return w.Run(append([]string{"run", "--from", w.Path("{key}.csv"), "--to", w.Path("lake") + "/", "--format", "parquet", "--key", key}, flags...)...)
	}

	night("1", "--type", "ts:timestamp cast=lossy").Exits(0, "")
	night("2").Exits(65, "").Says("cast=lossy")
}

func TestTypeMapOfFiles(t *testing.T) {
	t.Parallel()
	w := harness.NewWorkspace(t)
	w.WriteFile("in.csv", "a,b,n\n1,2,1.255\n")
	w.WriteFile("in.ndjson", `{"a":1,"b":2,"n":1.255}`+"\n")
	w.Run("run", "--from", w.Path("in.csv"), "--to", w.Path("in.parquet")).Exits(0, "")

	for _, source := range []string{"in.csv", "in.ndjson", "in.parquet"} {
		const integers = "--set=source.type_map.int64=decimal(9,1)"
		assertText(t, printed(w, source, integers, "--type", "b:int64", "--select", "a, b"), "1.0,2")
		assertText(t, printed(w, source, integers, "--columns", "b,a:int64"), "2.0,1")

		flags := []string{"--select", "n", "--set", "source.type_map.decimal=decimal(9,2)"}
		r := w.Run(append([]string{"run", "--from", w.Path(source), "--to", w.Path("out") + "/"}, flags...)...).Exits(65, "")
		assertText(t, printed(w, source, append(flags, r.FlagsAfter("truncate a time")...)...), "1.26")
		assertText(t, printed(w, source, append(flags, r.FlagsAfter("exempt the column")...)...)[:5], "1.255")
	}
}

// A night whose prices are all whole numbers must not make them integers to the map, nor the reverse.
func TestTypeMapIgnoresUntypicalSample(t *testing.T) {
	t.Parallel()
	w := harness.NewWorkspace(t)
	night := func(key, row string) {
		w.WriteFile(key+".csv", "id,price\n"+row+"\n")
		assertQuiet(t, w.Run("run", "-q", "--from", w.Path("{key}.csv"), "--to", w.Path("lake/{key}")+"/", "--format", "ndjson", "--key", key,
			"--set", "source.type_map.int64=string", "--set", "source.type_map.decimal=decimal(9,1) cast=lossy"))
	}

	night("1", "1,1.26")
	night("2", "2,2")
	night("3", "3.5,3.26")
	w.LoseState()
	night("4", "4,4")
	assertText(t, dataFiles(t, w.Path("lake")), `1: {"id":"1","price":1.3}
2: {"id":"2","price":2.0}
3: {"id":"3.5","price":3.3}
4: {"id":"4","price":4.0}`)
}

func TestTypeMapMistakes(t *testing.T) {
	t.Parallel()
	w := harness.NewWorkspace(t)
	job := []string{"run", "--from", w.Path("orders.csv"), "--to", "-"}
	for flag, want := range map[string]string{
		"--set=source.type_map.int65=string":                     "for the names, see",
		"--set=source.type_map.numeric=string":                   "no column of a csv source can have this type",
		"--set=source.type_map.decimal(9,2)=string":              "no column of a csv source can have this type",
		"--set=source.type_map.int64=text":                       `unknown type "text"`,
		"--set=source.type_map.int64=[a]":                        "for example",
		"--set=source.type_map.int64=string from=a":              "names one column",
		"--set=source.type_map.int64=string format=%Y":           "format",
		"--set=source.type_map.int64=int8 cast=exact":            "applies only to typed sources",
		"--set=source.type_map={int64: decimal(38,9)}":           "needs quotes",
		"--set=source={format: lines, type_map: {int64: int32}}": "lines format",
		"--type=id:int8 cast=exact":                              "applies only to typed sources",
		"--type=id:int8 cast=round":                              "must be safe, exact or lossy",
	} {
		w.Run(slices.Insert(slices.Clone(job), 1, flag)...).Exits(64, "").Says(want)
	}

	w.Run(append(job, "--columns", "id:int64", "--set", "source.type_map.int64=string")...).Exits(0, "").Says("has no effect")
}
