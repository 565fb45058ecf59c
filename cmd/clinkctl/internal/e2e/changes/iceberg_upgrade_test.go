//go:build integration && !slim

package changes_test

import (
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// TestIcebergMirrorUpgrade continues the mirrors of the released binaries, without copying a table again.
func TestIcebergMirrorUpgrade(t *testing.T) {
	t.Parallel()
	harness.EachReleaseSince(t, harness.Version040, harness.Full, func(t *testing.T, release harness.Release) {
		c := newIcebergCopier(t, mirroringWholeRows, notes)
		c.Using(release, func() {
			c.Wait(c.Start("clinkctl", c.arguments("run")...)).Exits(0, "")
			c.from.query("UPDATE t SET n = n + 1 WHERE id < 4; DELETE FROM t WHERE id = 2")
			c.Wait(c.Start("clinkctl", c.arguments("run")...)).Exits(0, "")
		})
		c.LoseState()
		c.verify().Exits(0, "")
		c.apply("INSERT INTO t VALUES (7, 7)", "UPDATE t SET id = 10 WHERE id = 1", "DELETE FROM t WHERE id = 4")
	})
}
