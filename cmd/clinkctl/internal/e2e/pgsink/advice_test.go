//go:build integration

package pgsink

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// accept runs a command that a schema change stops, and then again with the flags that its error offers.
func (d *database) accept(args ...string) string {
	d.T.Helper()
	_, flags, _ := strings.Cut(d.exits(64, args...).Err, "to accept the change, add: ")
	flags, _, _ = strings.Cut(flags, "\n")
	for _, word := range regexp.MustCompile(`'[^']*'|\S+`).FindAllString(flags, -1) {
		args = append(slices.Clip(args), strings.Trim(word, "'"))
	}
	return d.exits(0, args...).Err
}

func TestAdviceForChangedSourceTable(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "POSTGRES", "CREATE TABLE e (id int, p numeric(6,2), gone text); CREATE TABLE orders (id int, p numeric, gone text)")
	export := []string{"run", "--name=e", "--from", d.url(), "--from-table", d.schema + ".e", "--to", d.Path("e")}
	d.sql("INSERT INTO e VALUES (1, 1.5, 'x')")
	d.exits(0, append(export, "--key=1")...)
	d.sql("ALTER TABLE e ALTER p TYPE numeric(12,4), DROP gone; UPDATE e SET id = 2, p = 1.2345")
	if log := d.accept(append(export, "--key=2")...); !strings.Contains(log, "silently round") {
		t.Errorf("no warning about the directory: %s", log)
	}
	d.load(0, "e/*.parquet", "back", "--columns=id:int32,p:decimal(12,4),gone:string")
	d.assert("SELECT * FROM orders ORDER BY id", "1|1.5000|x\n2|1.2345|")
}

// The table could be widened, but not the Parquet files that get the same rows.
func TestAdviceForColumnThatCannotBeWidened(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "POSTGRES", "CREATE TABLE orders (id int, kg int)")
	d.WriteFile("job.yaml", "on_schema_change: evolve\nsource: {path: '"+d.Path("in.csv")+"'}\n"+
		"sinks: [{to: '"+d.url()+"', table: "+d.schema+".orders}, {to: '"+d.Path("out")+"', format: parquet}]\n")
	d.WriteFile("in.csv", "id,kg\n1,4\n")
	d.exits(0, "run", d.Path("job.yaml"), "--key=1")
	d.WriteFile("in.csv", "id,kg\n2,2.5\n")
	d.accept("run", d.Path("job.yaml"), "--key=2")
	d.assert("SELECT * FROM orders ORDER BY id", "1|4.000000000\n2|2.500000000")
}

func TestAdviceForColumnOfView(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "POSTGRES", "CREATE TABLE orders (id int, kg int); CREATE VIEW report AS SELECT kg FROM orders")
	d.WriteFile("in.csv", "id,kg\n1,2.5\n")
	_, statement, _ := strings.Cut(d.load(64, "in.csv", "1", "--on-schema-change=evolve").Says("report").Err, "create it again: ")
	statement, _, _ = strings.Cut(statement, "\n")
	d.sql("DROP VIEW report; " + statement + "CREATE VIEW report AS SELECT kg FROM orders")
	d.load(0, "in.csv", "1", "--on-schema-change=evolve")
	d.assert("SELECT * FROM report", "2.5")
}

func TestDoctorAllowsForNewColumn(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "POSTGRES", "CREATE TABLE orders (id int)")
	d.WriteFile("in.csv", "id,kg\n1,4\n")
	d.exits(0, "doctor", "--from", d.Path("in.csv"), "--to", d.url(), "--table", d.schema+".orders", "--on-schema-change=add").Prints(`ADD COLUMN "kg"`)
	d.assert("SELECT count(*) FROM pg_attribute WHERE attrelid = 'orders'::regclass AND attnum > 0", "1")
}
