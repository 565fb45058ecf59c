package local_test

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

func TestFilesThatAnIncrementalJobPassesOver(t *testing.T) {
	t.Parallel()
	w := harness.NewWorkspace(t)
	if err := os.Mkdir(w.Path("in"), 0o755); err != nil {
		t.Fatal(err)
	}
	w.WriteFile("job.yaml", fmt.Sprintf("source: {path: %q, format: csv}\nsinks: [{to: %q}]\nincremental: files\non_incomplete: fail\n", w.Path("in")+"/", w.Path("out")+"/"))
	run := func(code int) harness.Result {
		t.Helper()
		r := w.Call(production.Wiring(), "run", w.Path("job.yaml")).Exits(code, "")
		if status := w.Call(production.Wiring(), "status", "--check", "job"); status.Code != code {
			t.Fatalf("status exits %d, want %d: %s", status.Code, code, status.Out)
		}
		return r
	}

	// Neither a signature, a note nor a file that may still be arriving is a missing delivery.
	w.WriteFile("in/a.csv", "id\n1\n")
	w.WriteFile("in/a.csv.asc", "signature")
	w.WriteFile("in/b.txt", "id\n2\n")
	w.WriteFile("in/empty.csv", "")
	run(0).Says("skipped files without a csv extension (2,")

	w.WriteFile("in/c.csv.pgp", "message")
	run(4).Says("c.csv.pgp: it is encrypted")
	w.WriteFile("in/c.csv", "id\n3\n")
	run(0)

	lastWeek := time.Now().AddDate(0, 0, -7)
	if err := os.Chtimes(w.Path("in/empty.csv"), lastWeek, lastWeek); err != nil {
		t.Fatal(err)
	}
	w.Call(production.Wiring(), w.Suggested(run(4).Says("empty.csv: it has had zero bytes"))...).Exits(0, "")
	run(0)
}
