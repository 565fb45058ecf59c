//go:build integration && !slim

package changes_test

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

func TestMirrorInTableBucket(t *testing.T) {
	catalog, endpoint := os.Getenv("CLINKCTL_TEST_TABLE_BUCKET"), os.Getenv("CLINKCTL_TEST_S3")
	if catalog == "" {
		t.Skip("needs scripts/services/seaweedfs")
	}
	access, secret := os.Getenv("CLINKCTL_TEST_S3_ACCESS_KEY"), os.Getenv("CLINKCTL_TEST_S3_SECRET_KEY")
	c := newIcebergCopier(t, "", `CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT i, i FROM generate_series(1, 50) i;
		CREATE TABLE u (id int PRIMARY KEY, n int); INSERT INTO u VALUES (1, 1)`)
	maps.Copy(c.Env, map[string]string{"COPY": "iceberg+http://" + catalog, "AWS_REGION": "us-east-1", "AWS_ACCESS_KEY_ID": access, "AWS_SECRET_ACCESS_KEY": secret})
	c.flags = "--from-tables public.* --table mirror.{table} --mirror --set set_replica_identity=true --set sinks.0.s3.endpoint=" + endpoint +
		" --set sinks.0.iceberg.sigv4=s3tables --set sinks.0.iceberg.metadata_to=" + c.Path("records")
	reader := map[string]string{"uri": "http://" + catalog, "s3.endpoint": endpoint, "s3.region": "us-east-1", "s3.access-key-id": access, "s3.secret-access-key": secret}

	// The SDK reads the credentials from the process's environment, so each command is a process.
	start := func(command string) *harness.Process { return c.Start("clinkctl", c.arguments(command)...) }
	random, took := rand.New(rand.NewPCG(1, 0)), time.Duration(0)
	for _, night := range []string{
		"SELECT",
		"UPDATE t SET n = -n WHERE id % 3 = 0; DELETE FROM t WHERE id < 5; INSERT INTO u VALUES (2, 2)",
		"ALTER TABLE t ADD more int; UPDATE t SET more = id, id = id + 100 WHERE id > 40",
		"ALTER TABLE u ALTER n TYPE text; UPDATE u SET n = 'x' WHERE id = 1",
		"TRUNCATE u; INSERT INTO u VALUES (3, 'y'); DELETE FROM t WHERE id % 2 = 0",
	} {
		c.from.query(night)
		if took > 0 {
			victim := start("run")
			time.Sleep(time.Duration(random.Int64N(int64(took))))
			_ = victim.Cmd.Process.Kill() // it may have finished
			c.Wait(victim)
		}
		began := time.Now()
		c.Wait(start("run --wait 1m")).Exits(0, "")
		took = cmp.Or(took, time.Since(began))
		for _, table := range []string{"t", "u"} {
			got, err := harness.PyIceberg(reader, "mirror."+table, `print(*[f"{r['id']}:{r['n']}" for r in t.scan().to_arrow().sort_by("id").to_pylist()])`)
			if want := c.from.pg.value("SELECT string_agg(id || ':' || n, ' ' ORDER BY id) FROM " + table); got != want || err != nil {
				t.Fatalf("after %s, table %s has %s, want %s: %v", night, table, got, want, err)
			}
		}
	}

	c.from.query(`CREATE TABLE "_Order-Items" (id int PRIMARY KEY); INSERT INTO "_Order-Items" VALUES (7)`)
	c.Wait(start("run")).Exits(0, "")
	if got, err := harness.PyIceberg(reader, "mirror.order_items", `print(t.scan().to_arrow().to_pylist())`); got != "[{'id': 7}]" || err != nil {
		t.Errorf("the table whose name the bucket would refuse has %s: %v", got, err)
	}
	assertSettled(t, c.Wait(start("verify --source --json")).Exits(0, ""))

	const condition = "barring another writer's concurrent commit"
	c.Wait(start("plan")).Exits(0, "").Prints(condition)
	c.Wait(start("run --set guarantee=exactly_once")).Exits(64, "").Says(condition)

	c.from.query(`CREATE TABLE "U" (id int PRIMARY KEY); INSERT INTO "U" VALUES (8)`)
	c.Wait(start("run")).Exits(4, "").Says("1 table is postponed: public.U", "the same destination as public.u")
}
