package upserts

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const cursorSource = "CREATE TABLE l (id int); INSERT INTO l VALUES (1), (2), (3)"

// ordersJob writes a job that creates the table orders.
func (d *database) ordersJob(settings string) string {
	d.WriteFile("job.yaml", settings+"\nsinks: [{to: '"+d.to+"', table: orders, create_table: true}]\n")
	return d.Path("job.yaml")
}

func TestDroppedTableOfCursor(t *testing.T) {
	d := newDatabase(t, sqliteWithWAL, cursorSource)
	job := d.ordersJob("source: {path: '" + d.to + "', table: " + d.schema + ".l}\nincremental: cursor\ncursor: id\nlag: 0s")
	d.exits(0, "run", job)
	d.sql("DROP TABLE orders; INSERT INTO l VALUES (4)")
	r := d.exits(4, "run", job)
	d.assert("SELECT name FROM sqlite_schema WHERE name = 'orders'", "")
	d.next(r, "position")
	d.exits(0, "run", job)
	d.exits(0, "run", job)
	d.assertOrders(4)
}

func TestDroppedTableAfterMove(t *testing.T) {
	d := newDatabase(t, sqliteWithWAL, cursorSource)
	job := d.ordersJob("source: {path: '" + d.to + "', table: " + d.schema + ".l}\nincremental: cursor\ncursor: id\nlag: 0s")
	d.exits(0, "run", job)
	d.exits(0, "position", job, "--move-to", "2", "--yes")
	d.exits(0, "run", job)
	d.sql("DROP TABLE orders")
	d.next(d.exits(4, "run", job), "position")
	d.exits(0, "run", job)
	d.assertOrders(3)
}

func TestChangedFileInTable(t *testing.T) {
	d := newDatabase(t, sqlite, "SELECT 1")
	job := d.ordersJob("source: {path: " + d.Path("orders.csv") + "}\nincremental: files")
	d.exits(0, "run", job)
	export := "run " + job + " --on-changed-file export"
	for _, correction := range []bool{true, false} {
		d.WriteFile("orders.csv", d.ReadFile("orders.csv")+"6,late\n")
		d.exits(4, "run", job).Exits(4, "").Says("`clinkctl "+export+"`", "for a correction, delete the files' earlier rows")
		if correction {
			d.sql("DELETE FROM orders")
		}
		d.exits(0, strings.Fields(export)...)
	}
	d.assert("SELECT count(*) FROM orders", "15") // 7 corrected rows and a delivery of 8
}

func TestDirectoryRefilledBesideTable(t *testing.T) {
	d := newDatabase(t, sqlite, keylessOrders)
	d.WriteFile("job.yaml", "source: {path: "+d.Path("orders.csv")+"}\nsinks: [{to: '"+d.to+"', table: "+d.schema+".orders}, {to: "+d.Path("out")+"/}]\n")
	args := []string{"run", d.Path("job.yaml"), "--key", "a"}
	d.exits(0, args...)
	if err := os.RemoveAll(d.Path("out")); err != nil {
		t.Fatal(err)
	}
	d.exits(4, args...).Says("use --overwrite")
	d.exits(0, append(args, "--overwrite")...)
	d.exits(0, args...).Prints("already exported")
	d.loseState()
	d.exits(0, args...).Prints("already exported")
	d.assertOrders(6)
	d.Verify(d.Path("out"), "--source")
}

func TestForgetDeletesFilesAndKeepsRows(t *testing.T) {
	d := newDatabase(t, sqlite, "CREATE TABLE orders (id int)")
	job := d.Path("job.yaml")
	d.WriteFile("job.yaml", fmt.Sprintf("source: {path: %q}\nsinks: [{to: %q, table: %s.orders}, {to: %q}]\n",
		d.Path("{key}.csv"), d.to, d.schema, d.Path("out")))
	for _, key := range []string{"1", "2", "3"} {
		d.WriteFile(key+".csv", "id\n"+key+"\n")
		d.exits(0, "run", job, "--key", key)
	}
	for _, keep := range []int{2, 1} {
		d.exits(0, "forget", job, "--keep-last", fmt.Sprint(keep), "--yes")
		if files, _ := filepath.Glob(d.Path("out/sub*")); len(files) != keep {
			t.Errorf("forget left %v, want %d files", files, keep)
		}
		d.loseState()
	}
	d.exits(0, "run", job, "--key", "1")
	d.assert("SELECT * FROM orders ORDER BY id", "1\n2\n3")
}

// The URL does not say that the export was an upsert; only its commit record does.
func TestVerifyWithoutJobOrState(t *testing.T) {
	d := newDatabase(t, sqlite, keyedOrders)
	d.load(0, "orders.csv", "a", "--mode", "upsert", "--primary-key", "id")
	verify := []string{"verify", d.to, "--table", d.schema + ".orders", "--state", d.Path("none")}
	d.exits(0, append(verify, "--source")...).Prints("source rows")
	d.sql("UPDATE orders SET name = 'changed'")
	d.exits(4, append(verify, "--source")...).Prints("has other values")
	d.sql("DROP TABLE orders")
	d.exits(4, verify...).Prints("the table was dropped or renamed")
}
