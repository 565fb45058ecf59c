package upserts

import (
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

const allIDs = "SELECT group_concat(id ORDER BY id) FROM orders"

// newNumbered returns a database whose workspace has the files 1.csv and 2.csv, with one row each.
func newNumbered(t *testing.T) *database {
	d := newDatabase(t, sqlite, "SELECT 1")
	d.WriteFile("1.csv", "id,name\n1,x\n")
	d.WriteFile("2.csv", "id,name\n2,x\n")
	return d
}

func (d *database) loadKeyless(code int, file string, flags ...string) harness.Result {
	d.T.Helper()
	return d.exits(code, slices.Concat([]string{"run", d.ordersJob(""), "--from", d.Path(file)}, flags)...)
}

func TestKeylessReplace(t *testing.T) {
	for name, flags := range map[string][]string{
		"replace":        {"--mode", "replace"},
		"scoped":         {"--replace-where", "name=x"},
		"delete missing": {"--mode", "upsert", "--primary-key", "id", "--delete-missing"},
	} {
		t.Run(name, func(t *testing.T) {
			d := newNumbered(t)
			for _, id := range []string{"1", "2", "1", "1"} {
				d.loadKeyless(0, id+".csv", flags...).Prints("exported 1 row")
				d.assert(allIDs, id)
			}
			d.sql("DELETE FROM orders")
			d.loadKeyless(0, "1.csv", append(flags, "--overwrite")...)
			d.assert(allIDs, "1")
			d.exits(0, "verify", "job")
		})
	}
}

func TestKeylessScopesAreIndependent(t *testing.T) {
	d := newNumbered(t)
	d.loadKeyless(0, "1.csv", "--set=on_existing=add", "--replace-where", "id=1")
	d.loadKeyless(0, "2.csv", "--set=on_existing=add", "--replace-where", "id=2")
	d.loadKeyless(0, "1.csv", "--set=on_existing=add", "--replace-where", "id=1").Prints("replaced 1 row")
	d.assert("SELECT count(*) FROM orders", "2")
}

func TestKeylessAppendToDroppedTable(t *testing.T) {
	d := newNumbered(t)
	d.loadKeyless(0, "1.csv", "--mode=append")
	d.loadKeyless(0, "2.csv", "--mode=append")
	d.sql("DROP TABLE orders")
	for _, file := range []string{"2.csv", "1.csv", "2.csv"} {
		if r := d.loadKeyless(0, file, "--mode=append"); strings.Contains(r.Err, "duplicated") {
			t.Errorf("%s: %s", file, r.Err)
		}
	}
	d.loadKeyless(64, "1.csv", "--mode=append", "--overwrite")
	d.assert(allIDs, "1,2")
	d.exits(0, "verify", "job")
}

func TestKeylessAppendToDroppedTableBesideFiles(t *testing.T) {
	d := newNumbered(t)
	job := d.ordersJob("on_existing: add\nsource: {path: " + d.Path("1.csv") + "}")
	d.WriteFile("job.yaml", strings.Replace(d.ReadFile("job.yaml"), "}]", "}, {to: "+d.Path("archive")+"}]", 1))
	d.exits(0, "run", job)
	d.sql("DROP TABLE orders")
	d.next(d.exits(4, "run", job).Says("duplicates"), "run")
	d.exits(0, "run", job).Prints("nothing to do")
	d.assert(allIDs, "1")
}
