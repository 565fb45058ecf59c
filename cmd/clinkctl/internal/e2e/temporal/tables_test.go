//go:build integration && !slim && unix

package temporal_test

import (
	"strings"
	"testing"
)

const password = "test-secret"

// withPostgres creates an empty table, named like the bucket, and puts its URL in $DATABASE.
func (c *cluster) withPostgres() (query func(sql string) string) {
	url := "postgres://clink:" + password + "@" + server(c.T, "CLINKCTL_TEST_POSTGRES_STOCK", "postgres-sink") + "/postgres"
	c.Env["DATABASE"] = url
	query = func(sql string) string {
		return c.tool(server(c.T, "CLINKCTL_TEST_POSTGRES_CLIENT", "postgres-sink"), "-XAtF,", "-c", sql, url)
	}
	query("CREATE TABLE " + c.bucket + " (id bigint PRIMARY KEY, name text)")
	return query
}

func (c *cluster) assertNoPasswordStored() {
	for _, name := range c.list("state/", "") {
		if strings.Contains(c.get(name), password) {
			c.T.Errorf("%s contains the password", name)
		}
	}
}

func TestUpsertFansOutThroughSharedStaging(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	query := c.withPostgres()
	c.startWorker(0)
	c.startWorker(1)
	args := []string{"--table", c.bucket, "--mode=upsert", "--primary-key=id"}
	c.run("k", append(args, "--to", c.Env["DATABASE"])...).Exits(64, "").Says("contains a password")
	args = append(args, "--to=env:DATABASE")
	c.run("k", append(args, "--dry-run")...).Prints("one activity", "staging")
	c.Env["DATABASE"] = strings.Replace(c.Env["DATABASE"], ":"+password, "", 1) // only the workers have it

	// The last task repeats a key of the first, and source order decides.
	c.Rows[0] = "0,updated\n"
	c.put("orders.csv", c.ReadFile("orders.csv")+c.Rows[0])
	c.run("k", append(args, "--staging", c.url("spool"))...).Exits(0, "")
	c.assertRows(query("TABLE " + c.bucket))
	if left := c.list("spool/", ".spool"); len(left) > 0 || c.tasks() < 6 {
		t.Errorf("%d tasks ran and left %v", c.tasks(), left)
	}
	c.assertNoPasswordStored()
}

func TestKafkaKeepsSourceOrderAcrossWorkers(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	broker := server(t, "CLINKCTL_TEST_KAFKA", "kafka")
	reached, release := c.hold(nthPut(3, "/unit-2"))
	client := c.startRun("k", "--to=kafka://"+broker+"/"+c.bucket, "--set=sinks.0.kafka.value=raw",
		"--set=sinks.0.kafka.partitions=1", "--staging", c.url("spool"), "--lease", lease.String())
	must(t, c.workers[reached()].Cmd.Process.Kill())
	release()
	c.wait(client).Exits(0, "")
	got := c.tool("kcat", "-qCe", "-b", broker, "-t", c.bucket, "-X", "isolation.level=read_committed")
	if got != strings.Join(c.Rows, "") || c.tasks() < 6 {
		t.Errorf("%d tasks produced %d records; want the source's %d in order", c.tasks(), strings.Count(got, "\n"), len(c.Rows))
	}
}

// A snapshot without a key has no identity, so only the submission can prevent a second export.
func TestKeylessSnapshotIsExportedOnce(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	c.withPostgres()
	c.startWorker(0)
	c.clinkctl("run", "--from", c.url("orders.csv"), "--to=env:DATABASE", "--table", c.bucket, "--key=load").Exits(0, "")
	for dir, write := range map[string]string{"reading": "/out/reading/sub", "committed": "/result-"} {
		reached, release := c.hold(nthPut(1, write))
		client := c.Start("clinkctl", "run", "--from=env:DATABASE", "--from-table", c.bucket,
			"--to", c.url("out/"+dir+"/"), "--format=csv", "--lease", lease.String())
		must(t, c.workers[reached()].Cmd.Process.Kill())
		release()
		c.startWorker(0)
		c.wait(client).Exits(0, "")
		c.assertExported(dir)
	}
	c.assertNoPasswordStored()
}

func TestIcebergFansOut(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	catalog := "http://" + server(t, "CLINKCTL_TEST_ICEBERG", "iceberg") // started with ICEBERG_S3=1
	c.run("k", "--to=iceberg+sqlite://"+c.Path("catalog.db"), "--table=a.b").Exits(64, "").Says("local path")
	c.run("k", "--to=iceberg+"+catalog, "--table", c.bucket+".local").Exits(64, "").Says("local path")

	reached, release := c.hold(nthPut(3, "/unit-2"))
	client := c.startRun("k", "--to=iceberg+"+catalog, "--table", c.bucket+".orders",
		"--set=sinks.0.iceberg.location="+c.url("lake/orders"), "--lease", lease.String())
	must(t, c.workers[reached()].Cmd.Process.Kill())
	release()
	c.wait(client).Exits(0, "")
	if c.tasks() < 6 {
		t.Errorf("%d tasks ran", c.tasks())
	}
	c.assertRows(c.icebergRows(catalog, c.bucket+".orders"))
}

// icebergRows reads a table that must have one snapshot, as CSV without a header.
func (c *cluster) icebergRows(catalog, table string) string {
	const read = `
import sys
from pyiceberg.catalog import load_catalog
names = "uri", "s3.endpoint", "s3.access-key-id", "s3.secret-access-key", "s3.region"
table = load_catalog("test", **dict(zip(names, sys.argv[2:]))).load_table(sys.argv[1])
assert len(table.snapshots()) == 1
for row in table.scan().to_arrow().to_pylist():
    print(*row.values(), sep=",")`
	return c.tool("python3", "-c", read, table, catalog, c.Env["AWS_ENDPOINT_URL"], accessKey, secretKey, "us-east-1")
}
