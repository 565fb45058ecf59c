//go:build integration && long && !slim

package changes_test

import (
	"os"
	"os/exec"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

const ledger = `CREATE TABLE t (id int PRIMARY KEY, n int, note text); ALTER TABLE t REPLICA IDENTITY FULL;
	INSERT INTO t SELECT i, i, ` + large + ` FROM generate_series(1, 5) i;`

// nights changes the table t of ledger in every way, and checks the destinations after each run.
func (j *job) nights() {
	j.T.Helper()
	j.sync("--verbose").Prints("guarantee: exactly_once")
	j.sync().Prints("up to date")
	j.source.exec("INSERT INTO t VALUES (6, 6)", "UPDATE t SET n = n + 1", "UPDATE t SET id = 10 WHERE id = 1", "DELETE FROM t WHERE id = 2")
	j.sync()
	j.LoseState()
	j.sync().Prints("up to date")
	j.source.exec("INSERT INTO t VALUES (20, 1); TRUNCATE t; INSERT INTO t VALUES (20, 2)")
	j.sync()
	j.source.exec("ALTER TABLE t ALTER n TYPE int USING n * 2")
	j.repair(4, "--resync")
	j.source.exec("UPDATE t SET note = 'last'")
	j.sync()
}

// newIcebergJob also returns the properties of its catalog.
func newIcebergJob(t *testing.T, schema string) (*job, map[string]string) {
	dir := t.TempDir()
	j := newJob(t, schema, `{to: "iceberg+sqlite://`+dir+`/catalog.db?warehouse=`+dir+`/warehouse", table: "shop.{table}", create_table: true}`)
	catalog := map[string]string{"uri": "sqlite:///" + dir + "/catalog.db"}
	j.readChanges = func(table string) string {
		out, err := harness.PyIceberg(catalog, "shop."+table,
			"import json\nfloat_or_text = lambda v: float(v) if type(v).__name__ == 'Decimal' else str(v)\nfor r in t.scan().to_arrow().to_pylist(): print(json.dumps(r, default=float_or_text))")
		must(t, err)
		return out
	}
	return j, catalog
}

func TestToIceberg(t *testing.T) {
	j, catalog := newIcebergJob(t, ledger+"CREATE TABLE u (id int PRIMARY KEY); ALTER TABLE u REPLICA IDENTITY FULL; INSERT INTO u VALUES (1)")
	j.nights()

	// Iceberg cannot change the scale of a decimal.
	j.source.exec("ALTER TABLE u ADD price numeric(8, 2)", "UPDATE u SET price = 1.25")
	j.sync("--on-schema-change", "add")
	j.source.exec("ALTER TABLE u ALTER price TYPE numeric(9, 3)", "UPDATE u SET price = 1.234")
	resync := j.suggestion(j.run(), 4)
	j.shell(resync).Exits(65, "").Says("rename that table")
	_, err := harness.PyIceberg(catalog, "shop.u", `t.catalog.rename_table("shop.u", "shop.u_old")`)
	must(t, err)
	j.shell(resync+" --create-table").Exits(0, "")
	j.assertEqual()
}

func TestToIcebergFollows(t *testing.T) {
	j, catalog := newIcebergJob(t, `CREATE TABLE u (id int PRIMARY KEY, zip int NOT NULL, price numeric(8, 2), fee numeric(8, 2), qty text, n int, old text, gone int);
		ALTER TABLE u REPLICA IDENTITY FULL; INSERT INTO u VALUES (1, 10115, 1.25, 2.25, '7', 1, 'x', 1)`)
	python := func(code string) string {
		out, err := harness.PyIceberg(catalog, "shop.u", code)
		must(t, err)
		return out
	}
	follow := []string{"--on-schema-change", "follow"}
	j.sync(follow...)
	for _, migration := range []string{
		"ALTER TABLE u ALTER zip TYPE text; UPDATE u SET zip = '01067'",
		"ALTER TABLE u ALTER price TYPE numeric(12, 4), ALTER n TYPE bigint; UPDATE u SET price = 1.2345, n = 5000000000",
		"ALTER TABLE u ALTER fee TYPE text; UPDATE u SET fee = 'n/a'",
		"ALTER TABLE u RENAME old TO new; ALTER TABLE u DROP gone",
		"ALTER TABLE u ALTER zip DROP NOT NULL, ALTER n SET NOT NULL; INSERT INTO u (id, n) VALUES (2, 2)",
		"ALTER TABLE u DROP CONSTRAINT u_pkey, ADD PRIMARY KEY (id, n); UPDATE u SET new = 'y'",
	} {
		t.Log(migration)
		j.source.exec(migration)
		j.sync(follow...)
	}
	if got := python(`print(*[t.scan().to_arrow()[c].drop_null().unique()[0] for c in ("zip_1", "price_1", "fee_1")])`); got != "10115 1.25 2.25" {
		t.Errorf("the columns that were set aside have %s", got)
	}

	// A run has set the column aside, and was killed before its copy.
	j.source.exec("ALTER TABLE u ALTER n TYPE text")
	python(`t.update_schema().rename_column("n", "n_1").commit(); t.update_schema().add_column("n", types.StringType()).commit()`)
	j.sync(follow...)

	// The source of a partition field cannot be set aside.
	python(`t.update_spec().add_identity("price").commit()`)
	j.source.exec("ALTER TABLE u ALTER price TYPE numeric(12, 5)", "UPDATE u SET price = 1.23456")
	j.run(follow...).Exits(64, "").Says("if its catalog can, rename it")
	python(`catalog.rename_table(name, "shop.u_old")`)
	j.sync(follow...)

	// A string column holds integers, so it keeps its type.
	j.source.exec("ALTER TABLE u ALTER qty TYPE int USING qty::int", "UPDATE u SET qty = 8")
	j.run(follow...).Exits(0, "")
	if got := python(`print(t.scan().to_arrow().sort_by("__commit_position")["qty"].drop_null().to_pylist()[-2:])`); got != "['8', '8']" {
		t.Errorf("qty has %s", got)
	}
}

func (j *job) writeToKafka() {
	t, broker := j.T, os.Getenv("CLINKCTL_TEST_KAFKA")
	if broker == "" {
		t.Skip("needs scripts/services/kafka")
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.DisableClientMetrics())
	must(t, err)
	defer client.Close()
	_, err = kadm.NewClient(client).CreateTopic(t.Context(), 3, 1, nil, j.source.name)
	must(t, err)
	j.sinks = []string{`{to: "kafka://` + broker + "/" + j.source.name + `"}`}
	j.write("table: t")
	j.readChanges = func(string) string {
		out, err := exec.Command("kcat", "-q", "-b", broker, "-C", "-e", "-t", j.source.name, "-X", "isolation.level=read_committed").Output()
		must(t, err)
		return string(out)
	}
}

func TestToKafka(t *testing.T) {
	j := newJob(t, ledger)
	j.writeToKafka()
	j.nights()
}

func TestToKafkaFromBinlog(t *testing.T) {
	j := newBinlogJob(t, twoTables+"; DROP TABLE u")
	j.writeToKafka()
	j.sync("--verbose").Prints("guarantee: exactly_once")
	j.LoseState()
	j.night("UPDATE t SET id = -id; DELETE FROM t WHERE n = 2")
	j.change("ALTER TABLE t MODIFY n smallint")
	j.repair(4, "--resync")
}

func TestToIcebergFromBinlog(t *testing.T) {
	t.Parallel()
	c := icebergCopier{&copier{Workspace: harness.NewWorkspace(t), from: newSide(t, onMariaDB)}}
	c.flags = "--from-tables * --table shop.{table} --create-table --on-schema-change follow --incremental changes --mode upsert"
	c.Env["SOURCE"], c.Env["COPY"] = c.from.url, "iceberg+sqlite://"+c.Path("lake/catalog.db")
	for _, night := range []string{twoTables, everyChange, "ALTER TABLE t RENAME COLUMN note TO remark, MODIFY n text; TRUNCATE u", "ALTER TABLE t ADD d date; UPDATE t SET d = '2026-01-02'"} {
		c.from.query(night)
		c.run().Exits(0, "")
		c.assertFollowed()
		c.LoseState()
	}
}
