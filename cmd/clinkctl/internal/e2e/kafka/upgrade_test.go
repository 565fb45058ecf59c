//go:build integration

package kafka

import (
	"os"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// TestUpgrade continues exports of the released binaries.
func TestUpgrade(t *testing.T) {
	harness.EachRelease(t, harness.Slim, func(t *testing.T, release harness.Release) {
		// interrupted has two committed transactions, and an open one to fence.
		interrupted := func(t *testing.T, flags ...string) proxied {
			f := newProxied(t)
			f.flags = append(f.flags, flags...)
			f.Using(release, func() { f.killInTransaction(3) })
			if n := len(f.ids()); n == 0 || n >= f.rows {
				t.Fatalf("the release committed %d of %d records", n, f.rows)
			}
			return f
		}
		t.Run("committed", func(t *testing.T) {
			f := newFixture(t)
			f.Using(release, func() { f.Wait(f.Start("clinkctl", f.command()...)).Exits(0, "") })
			check(t, os.RemoveAll(f.Path("state")))
			f.run(0)
			f.Verify(f.url(), "--source")
			f.assertExactlyOnce()
		})
		t.Run("spool", func(t *testing.T) {
			f := interrupted(t)
			check(t, os.Remove(f.from))
			f.call(0, "resume")
			f.assertExactlyOnce()
		})
		t.Run("lost state", func(t *testing.T) { // the rebuilt spool must match the receipts' offsets
			f := interrupted(t)
			check(t, os.RemoveAll(f.Path("state")))
			f.run(0)
			f.assertExactlyOnce()
		})
		t.Run("chain", func(t *testing.T) {
			f := interrupted(t, "--commit", "checkpoint")
			f.run(0)
			f.assertExactlyOnce()
		})
	})
}
