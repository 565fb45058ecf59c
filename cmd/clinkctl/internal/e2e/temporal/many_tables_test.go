//go:build integration && !slim && unix

package temporal_test

import (
	"fmt"
	"strings"
	"testing"
)

func TestSmallTablesNeedNoTasks(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	query := c.withPostgres()
	query(fmt.Sprintf("INSERT INTO %s VALUES (1, 'a'), (2, 'b'); CREATE TABLE %[1]s_b AS TABLE %[1]s; CREATE SCHEMA %[1]s_copy", c.bucket))
	c.startAllowing(0, "s3://"+c.bucket+",env:DATABASE")
	c.Env["DATABASE"] = strings.Replace(c.Env["DATABASE"], ":"+password, "", 1) // only the worker has it
	c.WriteFile("tables.yaml", `
source: {path: "env:DATABASE", tables: ["public.`+c.bucket+`*"]}
tables: [{match: "*_b", where: id > 1}]
`)
	c.clinkctl("run", c.Path("tables.yaml"), "--key=k", "--to", c.url("out/{table}/"), "--format=csv").Exits(0, "").Prints("3 rows", "2 tables", "out/{table}")
	if files := c.list("out/"+c.bucket+"_b/", ".csv"); len(files) != 1 || c.get(files[0]) != "id,name\n2,b\n" || c.tasks() != 0 {
		t.Errorf("%d tasks wrote %v", c.tasks(), files)
	}
	c.clinkctl("run", c.Path("tables.yaml"), "--name=other", shortLease, "--to=s3://another/{table}/").Exits(64, "").Says("does not allow s3://another")

	c.clinkctl("run", c.Path("tables.yaml"), "--name=copy", "--key=k", "--to=env:DATABASE", "--table", c.bucket+"_copy.{table}").Exits(0, "")
	if got := query(fmt.Sprintf("TABLE %s_copy.%[1]s UNION ALL TABLE %[1]s_copy.%[1]s_b ORDER BY 1", c.bucket)); strings.TrimSpace(got) != "1,a\n2,b\n2,b" {
		t.Errorf("the copies have %q", got)
	}
	c.assertNoPasswordStored()
}
