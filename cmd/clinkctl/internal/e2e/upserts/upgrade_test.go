//go:build integration

package upserts

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

// upgrade continues upserts of the released binaries.
func upgrade(t *testing.T, newTarget func(*testing.T) target) {
	t.Parallel()
	harness.EachRelease(t, harness.Slim, func(t *testing.T, release harness.Release) {
		for name, test := range map[string]func(*fixture, harness.Release, *rand.Rand){
			"committed": upgradeCommitted, "spool": upgradeSpool, "claim": upgradeClaim, "no key": upgradeWithoutKey,
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				f := newFixture(t, newTarget(t))
				test(f, release, rand.New(rand.NewPCG(*seed, 0)))
				f.assertModel()
			})
		}
	})
}

// A later run overwrites the release's rows, and the release's key does not restore them.
func upgradeCommitted(f *fixture, release harness.Release, random *rand.Rand) {
	f.changelog("old", random, 30)
	f.Using(release, func() { f.run(0, "old") })
	f.loseState()
	f.Verify(append(f.jobFile("old"), "--source")...)
	f.changelog("new", random, 30)
	f.run(0, "new")
	f.run(0, "old")
}

// Without the source, only the spool has the rows. The receipt says which of them were applied.
func upgradeSpool(f *fixture, release harness.Release, random *rand.Rand) {
	first := f.record("", key{"first", 0}, "first-batch")
	f.changelog("old", random, 30)
	f.WriteFile("old.ndjson", first+f.ReadFile("old.ndjson"))
	f.Env["TARGET"] = f.url(f.proxy.Addr)
	args := f.args("old", f.batchRows(10))
	args[4] = "env:TARGET"
	f.Using(release, func() { f.killAt("old-middle", args...) })
	assertEqual(f.T, nil, os.Remove(f.Path("old.ndjson")))
	repeated := f.proxy.Once(tcpproxy.Forward, func(request []byte) bool { return bytes.Contains(request, []byte("first-batch")) })
	f.exits(0, "resume")
	if repeated() {
		f.T.Error("an applied batch was sent again")
	}
}

// Only the claim on the table tells a new run to finish the release's run first.
func upgradeClaim(f *fixture, release harness.Release, random *rand.Rand) {
	f.changelog("old", random, 30)
	f.Using(release, func() { f.killAt("old-middle", f.args("old", f.batchRows(10))...) })
	f.loseState()
	f.changelog("new", random, 2)
	f.run(0, "new", "--wait=1m")
}

// verify searches a manifest's guarantee to learn that repeating a source made no second copy.
func upgradeWithoutKey(f *fixture, release harness.Release, random *rand.Rand) {
	f.changelog("a", random, 5)
	job := f.jobFile("a")
	export := func() {
		f.exits(0, append([]string{"run"}, job...)...)
		f.loseState()
	}
	f.Using(release, export)
	f.Using(release, export)
	export()
	f.Verify(job...)
}

// The release is killed after its decision. Without the state, the spool has the only copy of its rows.
func TestMySQLUpgradeManyTables(t *testing.T) {
	t.Parallel()
	harness.EachReleaseSince(t, harness.Version030, harness.Slim, func(t *testing.T, release harness.Release) {
		m := newMirror(t, mysql, fmt.Sprintf(shop, "RESTRICT"), shopRows)
		sink := "mode: replace, staging: " + m.Path("spool")
		job := m.command("old", sink, "")
		m.Using(release, func() { m.killAt("COMMIT", job...) })
		m.assert("SELECT count(*) FROM orders", "0")
		m.source.sql("UPDATE orders SET total = 6")
		m.loseState()
		m.exits(0, job...)
		m.assert("SELECT count(*) FROM orders WHERE total = 5", "3")
		m.exits(0, m.command("new", sink, "")...)
		m.assertMirrored()
	})
}

// The release is killed in its only transaction. Its spool is applied once, and its key stays committed.
func TestMySQLUpgradeAtomicAppend(t *testing.T) {
	t.Parallel()
	harness.EachReleaseSince(t, harness.Version040, harness.Slim, func(t *testing.T, release harness.Release) {
		d, _, exact := newAppend(t, "third-row")
		exact = append(exact, exactlyOnce) // without which a release appends in batches
		d.Using(release, func() { d.killAt("third-row", exact...) })
		d.assert(appended, "NULL")
		d.exits(0, "resume")
		d.loseState()
		d.exits(0, exact...)
		d.assert(appended, "a,a,third-row,b")
	})
}
