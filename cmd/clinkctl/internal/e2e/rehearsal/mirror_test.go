//go:build integration && long && linux

package rehearsal_test

import (
	"database/sql"
	"fmt"
	"hash/maphash"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// mirrorJob is the job of init --mirror, with a step of a quarter of the disk.
const mirrorJob = `mirror: true
source: {path: "env:SOURCE"}
sinks: [{to: "env:MIRROR"}]
step_bytes: %d
`

func TestPostgresMirror(t *testing.T) {
	source := newShop(t, postgres, setting(t, "POSTGRES"))

	// The role owns no table, so it needs a publication that includes the new ones.
	source.exec("ALTER ROLE NAME REPLICATION", "CREATE PUBLICATION shop FOR TABLES IN SCHEMA public")
	rehearseMirror(t, source, "publication: shop\n")
}

func TestMySQLMirror(t *testing.T) {
	source := newShop(t, mysql, setting(t, "MYSQL"))

	source.exec("GRANT REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO NAME")
	if strings.Contains(source.values("SELECT version()")[0], "MariaDB") {
		source.exec("GRANT SLAVE MONITOR ON *.* TO NAME")
	}
	rehearseMirror(t, source, "")
}

func rehearseMirror(t *testing.T, source *database, settings string) {
	mirror := newDatabase(t, source.dialect, setting(t, "MIRROR"))
	mirror.exec(mirror.writer...)

	app := startApplication(source)
	c := newCron(t, app, `clinkctl run "$JOB"`, fmt.Sprintf(mirrorJob, scaled(diskBytes/4))+settings)
	toSource, toMirror := c.connect(source.address), c.connect(mirror.address)
	c.environ["SOURCE"] = source.jobURL(toSource.Addr)
	c.environ["MIRROR"] = mirror.jobURL(toMirror.Addr)
	c.inspect(`clinkctl doctor "$JOB"`)

	// The first copy loses its host among the small tables, and twice in the large one.
	random := rand.New(rand.NewPCG(*seed, writers))
	app.deploy(source.ordinaryMigrations(random, 1)...)
	c.loseHostAfter(toMirror, 1_000_000+random.IntN(1_000_000))
	c.loseHostAfter(toSource, largeBytes(random, 20, 40))
	app.deploy(source.ordinaryMigrations(random, 11)...)
	c.loseHostAfter(toMirror, largeBytes(random, 20, 40))
	c.awaitSuccess()
	assertResumed(t, toSource.Counts().Bytes)

	// The large table needs a repeated copy, which loses its host too.
	app.deploy([]string{source.needsCopy})
	c.loseHostAfter(toMirror, largeBytes(random, 30, 60))
	c.awaitSuccess()

	// Ordinary runs only follow the log.
	app.deploy(source.ordinaryMigrations(random, 21)...)
	c.loseHostAfter(toMirror, 500_000+random.IntN(500_000))
	c.awaitMigrations()

	app.stop()
	c.awaitSuccess()
	assertSameRows(t, source, mirror)
	c.inspect(`clinkctl status --check "$JOB" && clinkctl verify --source "$JOB"`)
	t.Logf("job: %s; application: %s", c, app)
}

// assertResumed checks that the lost hosts have not made the job read the large table from its start.
func assertResumed(t *testing.T, readBytes int) {
	t.Helper()
	percent := readBytes / (*megabytes * 10_000)

	t.Logf("read %d%% of the large table's payload", percent)
	if percent > 150 {
		t.Errorf("the job has read %d%% of the large table's payload", percent)
	}
}

// assertSameRows compares the source's columns of every table, without clinkctl.
func assertSameRows(t *testing.T, source, mirror *database) {
	t.Helper()
	tables := source.values(source.listTables)
	if len(tables) <= smallTables {
		t.Fatalf("the source has only %d tables", len(tables))
	}

	hashSeed := maphash.MakeSeed()
	for _, table := range tables {
		columns := source.scan("SELECT * FROM "+table+" LIMIT 0", nil)
		query := "SELECT " + strings.Join(columns, ", ") + " FROM " + table

		want, got := source.digest(query, hashSeed), mirror.digest(query, hashSeed)
		if got != want {
			t.Errorf("the mirror of %s has %+v, want %+v", table, got, want)
		}
	}

	isBookkeeping := func(table string) bool { return strings.HasPrefix(table, "clinkctl_") }
	if mirrored := slices.DeleteFunc(mirror.values(mirror.listTables), isBookkeeping); !slices.Equal(mirrored, tables) {
		t.Errorf("the mirror has the tables %v, want %v", mirrored, tables)
	}
}

// rowDigest identifies the rows of a result, in any order.
type rowDigest struct {
	rows   int
	hashes uint64
}

func (db *database) digest(query string, hashSeed maphash.Seed) (digest rowDigest) {
	db.t.Helper()
	var hash maphash.Hash
	hash.SetSeed(hashSeed)

	db.scan(query, func(row []sql.RawBytes) {
		hash.Reset()
		for _, value := range row {
			_, _ = fmt.Fprintf(&hash, "%t %d %s", value == nil, len(value), value)
		}

		digest.rows++
		digest.hashes += hash.Sum64()
	})
	return digest
}
