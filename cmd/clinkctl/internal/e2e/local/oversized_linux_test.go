//go:build !race

package local_test

import (
	"archive/zip"
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// runCapped runs an export to Parquet with at most 1 GiB of memory, and files of at most 64 MiB.
func runCapped(w *harness.Workspace, from string, flags ...string) harness.Result {
	const script = `unset GOGC; ulimit -d 1048576 && ulimit -f 131072 && exec clinkctl "$@"`
	args := []string{"-c", script, "sh", "run", "--from", w.Path(from), "--to", w.Path("out"), "--format", "parquet"}
	return w.Wait(w.Start("sh", append(args, flags...)...))
}

func TestRecordOfTooManyFields(t *testing.T) {
	t.Parallel()
	w := harness.NewWorkspace(t)
	w.WriteFile("a.csv", "id,v\n1,"+strings.Repeat(",", 12<<20)+"\n")

	runCapped(w, "a.csv").Exits(65, "").Says("a.csv:2", "but the header has 2")
	runCapped(w, "a.csv", "--set", "source.csv.long_rows=ignore").Exits(0, "").Prints("1 row")
}

func TestRecordOfTooManyElements(t *testing.T) {
	t.Parallel()
	w := harness.NewWorkspace(t)
	w.WriteFile("a.ndjson", `{"a":[`+strings.Repeat("1,", 20<<20)+"1]}\n")

	runCapped(w, "a.ndjson").Exits(65, "").Says("a.ndjson:1", "--type a:json")
	runCapped(w, "a.ndjson", "--type", "a:json").Exits(0, "").Prints("1 row")
}

// The limit applies to each record by itself, and counts the fields that an object lacks.
func TestElementLimitCountsFields(t *testing.T) {
	t.Parallel()
	w := harness.NewWorkspace(t)
	w.WriteFile("a.ndjson", strings.Repeat(`{"o":{"a":[{"x":1,"y":2},{}]}}`+"\n", 3))

	runCapped(w, "a.ndjson", "--set", "source.ndjson.max_elements=5").Exits(65, "").Says("--type o:json", "--set source.ndjson.max_elements=20")
	runCapped(w, "a.ndjson", "--set", "source.ndjson.max_elements=6").Exits(0, "").Prints("3 rows")
}

func TestZipEntryThatExpandsTooFar(t *testing.T) {
	t.Parallel()
	w := harness.NewWorkspace(t)
	write := func(archive, entry, content string) {
		var data bytes.Buffer
		z := zip.NewWriter(&data)
		f, err := z.Create(entry)
		if err == nil {
			_, err = io.WriteString(f, content)
		}
		if err != nil || z.Close() != nil {
			t.Fatal("cannot write the archive:", err)
		}
		w.WriteFile(archive, data.String())
	}

	write("a.zip", "a.parquet", strings.Repeat("\x00", 80<<20))
	runCapped(w, "a.zip").Exits(65, "").Says("a.parquet", "expands to more than")

	// Text is streamed, so it needs no limit.
	write("b.zip", "b.csv", "v\n"+strings.Repeat(strings.Repeat("x", 999)+"\n", 30_000))
	runCapped(w, "b.zip").Exits(0, "").Prints("30000 rows")
}
