//go:build integration && long && !slim

package modes

import (
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

const createA = "CREATE TABLE a (id int PRIMARY KEY, part text, n int)"

// scenarios has the test of each mode on a sink that supports it. Each fails if its option is ignored.
var scenarios = map[string]func(*cell){
	"append": func(c *cell) {
		c.export("x", "1,x,10", "2,x,20")
		c.export("y", "1,y,11")
		c.apply("y")
		c.has("1,x,10", "2,x,20", "1,y,11")
	},
	"replace": func(c *cell) {
		c.export("x", "1,x,10", "2,x,20")
		c.export("y", "3,y,30")
		c.has("3,y,30")
	},
	"upsert": func(c *cell) {
		c.export("x", "1,x,10", "2,x,20")
		c.export("y", "1,y,11", "3,y,30")
		c.has("1,y,11", "2,x,20", "3,y,30")
	},
	"delete_missing": func(c *cell) {
		c.export("x", "1,x,10", "2,x,20")
		c.export("y", "1,y,11", "3,y,30")
		c.has("1,y,11", "3,y,30")
	},
	"version_column": func(c *cell) {
		c.export("x", "1,x,10", "2,x,20")
		c.export("y", "1,y,11", "2,y,19")
		c.has("1,y,11", "2,x,20")
	},
	"replace_where": func(c *cell) {
		if slices.Contains(c.job.Backend.SinkKeys, "partition_by") { // such a table replaces whole partitions
			c.job.Mode.Flags += " --partition-by part"
		}
		c.export("x", "1,x,10", "2,x,20")
		c.export("y", "3,y,30")
		c.source("1,x,11")
		c.apply("x", "--overwrite")
		c.has("1,x,11", "3,y,30")
	},
	"overwrite": func(c *cell) {
		c.exportPlainly("x", "1,x,10", "2,x,20")
		c.exportPlainly("y", "3,y,30")
		c.export("x", "1,x,11")
		c.has("1,x,11", "3,y,30")
	},
	"forget": func(c *cell) {
		c.exportPlainly("x", "1,x,10")
		c.exportPlainly("y", "2,y,20")
		c.apply("x")
		c.has("2,y,20")
	},
	"format": func(c *cell) {
		c.export("x", "1,x,10", "2,x,20")
		c.equal(c.names("*.ndjson"), "all.ndjson")
		c.has("1,x,10", "2,x,20")
	},
	"ours": func(c *cell) {
		c.export("x", "1,x,10")
		c.export("y", "2,y,20")
		c.has("2,y,20")
	},
	"layout": func(c *cell) {
		c.export("x", "1,x,10", "2,x,20")
		c.has("1,x,10", "2,x,20")
		// The directory arrives complete, so nothing was staged in it.
		if len(c.names("x/*.ndjson")) != 1 || len(c.names("x/.clinkctl/*")) > 0 {
			c.T.Errorf("the destination has %q", slices.Sorted(maps.Keys(c.files())))
		}
	},
	"marker": func(c *cell) {
		c.export("x", "1,x,10")
		c.equal(c.names("_SUCCESS"), "_SUCCESS")
		c.has("1,x,10")
	},
	"partition_by": func(c *cell) {
		c.export("x", "1,x,10", "2,y,20", "3,x,30")
		c.has("1,x,10", "2,y,20", "3,x,30")
		var directories []string
		for name := range c.files() {
			if ext := path.Ext(name); ext == ".ndjson" || ext == ".parquet" {
				directories = append(directories, path.Base(path.Dir(name)))
			}
		}
		c.equal(directories, "part=x", "part=y")
	},
	"create_table": func(c *cell) {
		c.source("1,x,10")
		c.exits(64, append(c.job.Run("x"), "--create-table=false"))
		c.apply("x")
		c.has("1,x,10")
	},
	"on_constraint": func(c *cell) {
		c.exportPlainly("x", "1,x,10")
		c.execute("CREATE UNIQUE INDEX one ON t (n)")
		c.export("y", "2,y,10", "3,y,30")
		c.has("1,x,10", "3,y,30")
		c.rejected(1)
	},
	"tables": func(c *cell) {
		c.sqlite(createA, "CREATE TABLE b (id int PRIMARY KEY)", "INSERT INTO a VALUES (1, 'x', 10), (2, 'x', 20)", "INSERT INTO b VALUES (3)")
		c.apply("x")
		c.tableHas("a", "id,part,n", "1,x,10", "2,x,20")
		c.tableHas("b", "id", "3")
		plan := []string{"plan", c.Path("job.yaml"), "--key", "y"}
		if slices.Contains(c.job.Backend.Modes(), "upsert") {
			plan = append(plan, "--mode", "upsert")
		}
		if out := c.exits(0, plan).Prints("{table}").Out; strings.Contains(out, "clinkctl_any") {
			c.T.Errorf("the plan shows a placeholder:\n%s", out)
		}
	},
	"changes": func(c *cell) {
		c.capture()
		c.tableHas("", "__row_kind,id,n", "insert,1,10", "insert,2,20", "update_before,1,10", "update_after,1,11", "delete,2,20", "insert,3,30")
	},
	"mirror": func(c *cell) {
		c.capture()
		c.has("1,x,11", "3,y,30")
	},
	"state": func(c *cell) {
		c.export("x", "1,x,10")
		c.has("1,x,10")
		if _, err := os.Stat(c.Path("state")); err == nil || len(c.names(".clinkctl/state/modes/*/*")) == 0 {
			c.T.Errorf("the state is not only in the destination, which has %q", slices.Sorted(maps.Keys(c.files())))
		}
	},
	"again": func(c *cell) {
		c.exportPlainly("x", "1,x,10")
		c.export("x", "2,x,20")
		c.apply("x")
		c.has("1,x,10", "2,x,20")
	},
	"checkpoint": func(c *cell) {
		c.source("1,x,10", "2,x,20", "3,x,30", "4,x,bad")
		if r := c.Wait(c.Start("clinkctl", c.job.Command("x")...)); r.Code == 0 {
			c.T.Fatal("the bad row was accepted")
		}
		c.has("1,x,10", "2,x,20")
	},
	"incremental_files": func(c *cell) {
		c.export("", "1,x,10")
		c.WriteFile("2.csv", csv("2,y,20"))
		c.apply("").Prints("1 row")
		c.apply("").Prints("up to date")
		c.has("1,x,10", "2,y,20")
	},
	"cursor": func(c *cell) {
		c.sqlite(createA, "INSERT INTO a VALUES (1, 'x', 10)")
		c.apply("")
		c.sqlite("UPDATE a SET n = 11", "INSERT INTO a VALUES (2, 'y', 20)")
		c.apply("")
		c.has("1,x,10", "2,y,20")
	},
	"on_schema_change": func(c *cell) {
		c.exportPlainly("x", "1,x,10")
		c.WriteFile("1.csv", "id,part,n,note\n2,y,20,new\n")
		c.apply("y")
		c.tableHas("", "id,n,note", "1,10,", "2,20,new")
	},
	"on_bad_row": func(c *cell) {
		c.export("x", "1,x,10", "2,x,bad", "3,x,30")
		c.has("1,x,10", "3,x,30")
		c.rejected(1)
	},
}

// capture exports a copy of a PostgreSQL table, and then an update, a delete and an insert.
func (c *cell) capture() {
	psql(c, c.job.Postgres, createA+"; ALTER TABLE a REPLICA IDENTITY FULL; INSERT INTO a VALUES (1, 'x', 10), (2, 'x', 20)")
	c.apply("")
	defer psql(c, c.job.Postgres, "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE database = current_database() AND NOT active")
	psql(c, c.job.Postgres, "UPDATE a SET n = 11 WHERE id = 1; DELETE FROM a WHERE id = 2; INSERT INTO a VALUES (3, 'y', 30)")
	c.apply("")
}

// names returns the destination's files that match a pattern.
func (c *cell) names(pattern string) []string {
	return slices.DeleteFunc(slices.Collect(maps.Keys(c.files())), func(name string) bool {
		matches, _ := path.Match(pattern, name)
		return !matches
	})
}

func (c *cell) rejected(want int) {
	c.T.Helper()
	names, err := filepath.Glob(c.Path("rejects/*.ndjson"))
	c.must(err)
	if len(names) != 1 || strings.Count(c.ReadFile("rejects/"+filepath.Base(names[0])), "\n") != want {
		c.T.Errorf("%q do not hold %d rejected rows", names, want)
	}
}
