//go:build integration && !slim && unix

package temporal_test

import "testing"

func TestBackfill(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.run("2026-01-01").Exits(0, "")
	c.clinkctl("run", c.Path("orders.yaml"), "--keys", "2026-01-01..2026-01-02").Exits(0, "").
		Says("started workflow").Prints("2 keys: 1 committed, 1 already committed")
	c.assertExported("2026-01-02")
}

func TestRelativeRangeKeepsALaterKey(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.WriteFile("orders.yaml", "source: {path: "+c.url("orders.csv")+"}\nsinks: [{to: "+c.url("out/latest.csv")+", replace: ours}]\n")
	c.run("{date-1}").Exits(0, "")
	c.clinkctl("run", c.Path("orders.yaml"), "--keys", "{date-4}..{date-3}").Exits(0, "").Prints("2 outdated")
}
