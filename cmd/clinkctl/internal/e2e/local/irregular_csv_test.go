package local_test

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

// irregularCSV is a file with three records. json and csv are the lines of the output without
// headers, in sorted order.
type irregularCSV struct {
	text, flags, json, csv string
}

const (
	threeJSON = `{"id":1,"v":"a"} {"id":2,"v":"b"} {"id":3,"v":"c"}`
	threeCSV  = "1,a 2,b 3,c"
)

var irregularCSVs = map[string]irregularCSV{
	"sqlcmd":           {"id,v\r\n--,-\r\n1,a\r\n2,b\r\n3,c\r\n\r\n(3 \"rows affected)", "--skip-after-header 1 --skip-footer 2", threeJSON, threeCSV},
	"concatenated":     {"id,v\n,kg\n1,a\n\ufeff\"id\",v\r\n,kg\n2,b\nid,v\n3,c\nid,v", "--skip-after-header 1 --repeated-headers skip", threeJSON, threeCSV},
	"mixed line ends":  {"id,v\r1,a\r2,b\n3,c\r", "", threeJSON, threeCSV},
	"footer after CR":  {"id,v\n1,a\n2,b\r3,c\rend\r", "--mixed-line-ends --skip-footer 1", threeJSON, threeCSV},
	"trailing":         {"id,v,\n1,a,\n2,b\n3,c,\n", "--trailing-delimiter", threeJSON, threeCSV},
	"no header":        {"1,a\n2,b\n3,c\n", "--no-header --columns id,v", threeJSON, threeCSV},
	"duplicate names":  {"id,id\n1,a\n2,b\n3,c\n", "", strings.ReplaceAll(threeJSON, "v", "id_2"), threeCSV},
	"quotes in fields": {"id\tv\n1\t5\"\n2\t\"b\tb\"\n3\tc\n", "", `{"id":1,"v":"5\""} {"id":2,"v":"b\tb"} {"id":3,"v":"c"}`, "1\t5\" 2\t\"b\tb\" 3\tc"},
	"no quoting":       {"id\tv\n1\t\"a\n2\tb\n3\tc\n", "", `{"id":1,"v":"\"a"} {"id":2,"v":"b"} {"id":3,"v":"c"}`, "1\t\"a 2\tb 3\tc"},
	"dump":             {"id\tv\n1\t\"\\t\n2\t\\N\n3\t\\\\N\n", "--dump postgres --set source.csv.header=true", `{"id":1,"v":"\"\t"} {"id":2,"v":null} {"id":3,"v":"\\N"}`, "1,\"\"\"\t\" 2, 3,\\N"},
}

// The records do not depend on how the text arrives, how it is split or whether it is parsed.
func TestIrregularCSV(t *testing.T) {
	for name, c := range irregularCSVs {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c.check(t, "ndjson", c.json)
			c.check(t, "csv", c.csv)
		})
	}
}

func (c irregularCSV) check(t *testing.T, format, want string) {
	w := harness.NewWorkspace(t)
	var zipped bytes.Buffer
	z := gzip.NewWriter(&zipped)
	if _, err := z.Write([]byte(c.text)); err != nil || z.Close() != nil {
		t.Fatal(err)
	}
	w.WriteFile("a.csv", c.text)
	w.WriteFile("a.csv.gz", zipped.String())
	w.Env["FAULTS"] = "prepare@2=kill"
	plain, compressed := w.Path("a.csv"), w.Path("a.csv.gz")
	for name, source := range map[string][]string{
		"split":       {"--from", plain, "--source-split-bytes", "1", "--subtasks", "2"},
		"incremental": {"--from", compressed, "--incremental", "files"},
		"command":     {"--from-command", "cat " + plain, "--from-format", "csv"},
		"killed":      {"--from", plain, "--checkpoint-rows", "1"},
		"killed-gzip": {"--from", compressed, "--checkpoint-rows", "1"},
	} {
		args := slices.Concat([]string{"run", "--name", name, "--to", w.Path(name), "--format", format}, source, strings.Fields(c.flags))
		if strings.HasPrefix(name, "killed") {
			if r := w.Wait(w.Start("clinkctl-faulty", args...)); r.Code == 0 {
				t.Fatalf("%s: the run was not killed: %s", name, r.Err)
			}
			args = []string{"resume", name}
		}
		w.Call(production.Wiring(), args...).Exits(0, "")
		if got := dataLines(t, w.Path(name)); got != want {
			t.Errorf("%s as %s: got %q, want %q", name, format, got, want)
		}
		if name == "split" {
			w.Call(production.Wiring(), "verify", name, "--source").Exits(0, "")
		}
	}
}

// dataLines returns the sorted lines of an export, without the first of each CSV file.
func dataLines(t *testing.T, dir string) string {
	names, _ := filepath.Glob(filepath.Join(dir, "sub*")) // the pattern is valid
	var all []string
	for _, name := range names {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		lines := strings.Split(strings.TrimSuffix(strings.ReplaceAll(string(text), "\r\n", "\n"), "\n"), "\n")
		if filepath.Ext(name) == ".csv" {
			lines = lines[1:]
		}
		all = append(all, lines...)
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

// Detection sees only the start of a file.
func TestIrregularCSVBeyondTheSample(t *testing.T) {
	w := harness.NewWorkspace(t)
	rows := strings.Repeat("1\tsome text\n", 7000)
	for i, c := range []struct {
		text, flags, warning string
		rows                 int // 0 if the file is refused
	}{
		{"id\tv\n" + rows + "2\t12\" pipe\n3\tx\n", "", "", 7002},
		{"id\tv\n2\t12\" pipe\n" + rows + "3\t\"Big\n4\tend 12\"\n", "", "", 7003},
		{"id\tv\n" + rows[:48_000] + "2\t\"two\nlines\"\n", "", "", 4001},
		{"id\tv\n1\tx\nTOTAL\t1\n\n", "--skip-footer 1", "--skip-footer 2", 0},
		{"id\tv\n" + rows + strings.Repeat("x", 200_000) + "\nend\n", "--skip-footer 2", "", 7000},
		{"id\tv\n" + rows + "id\tv\n", "", "repeated", 0},
		{"id\tv\n" + strings.ReplaceAll(rows, "1", "x") + "id\tv\n", "", "repeated", 0},
		{"id\tv\n" + rows + "Total\t\n", "", "--skip-footer 1", 0},
	} {
		name := fmt.Sprint("job", i)
		w.WriteFile("a.tsv", c.text)
		code := 0
		if c.rows == 0 {
			code = 65
		}
		w.Call(production.Wiring(), append([]string{"run", "--name", name, "--from", w.Path("a.tsv"), "--to", w.Path(name), "--format", "ndjson",
			"--source-split-bytes", "50000"}, strings.Fields(c.flags)...)...).Exits(code, "").Says(c.warning)
		if got := strings.Count(dataLines(t, w.Path(name)), "{"); got != c.rows {
			t.Errorf("case %d: got %d rows, want %d", i, got, c.rows)
		}
	}
}
