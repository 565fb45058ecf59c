//go:build integration && !slim && unix

package temporal_test

import (
	"fmt"
	"strings"
	"testing"
)

func TestManyTablesRunAsOneActivity(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	query := c.withPostgres()
	query(fmt.Sprintf("INSERT INTO %s VALUES (1, 'a'), (2, 'b'); CREATE TABLE %[1]s_b AS TABLE %[1]s; CREATE SCHEMA %[1]s_copy", c.bucket))
	c.Env["CLINKCTL_ALLOW"] = "s3://" + c.bucket + ",env:DATABASE"
	c.startWorker(0)
	delete(c.Env, "CLINKCTL_ALLOW")
	c.Env["DATABASE"] = strings.Replace(c.Env["DATABASE"], ":"+password, "", 1) // only the worker has it
	c.WriteFile("tables.yaml", fmt.Sprintf(`
source: {path: "env:DATABASE", tables: ["public.%s*"]}
sinks:
  - {to: "%s", format: csv}
  - {to: "env:DATABASE", table: "%[1]s_copy.{table}", create_table: true}
tables: [{match: "*_b", where: id > 1}]
`, c.bucket, c.url("out/{table}/")))
	c.clinkctl("run", "tables.yaml", "--key=k").Exits(0, "").Prints("3 rows", "2 tables", "out/{table}")
	if got := query(fmt.Sprintf("TABLE %s_copy.%[1]s UNION ALL TABLE %[1]s_copy.%[1]s_b ORDER BY 1", c.bucket)); strings.TrimSpace(got) != "1,a\n2,b\n2,b" {
		t.Errorf("the copies have %q", got)
	}
	if files := c.list("out/"+c.bucket+"_b/", ".csv"); len(files) != 1 || c.get(files[0]) != "id,name\n2,b\n" || c.tasks() != 0 {
		t.Errorf("%d tasks wrote %v", c.tasks(), files)
	}
	c.assertNoPasswordStored()
}
