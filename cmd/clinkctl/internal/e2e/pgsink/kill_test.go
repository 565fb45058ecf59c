//go:build integration

package pgsink

import (
	"flag"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strconv"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

var (
	kills = flag.Int("kills", 8, "number of kills")
	seed  = flag.Uint64("seed", 1, "seed for the kill points")
)

// TestKills kills the client or the server at a random request. It restarts the servers, so it must
// not be parallel.
func TestKills(t *testing.T) {
	random := rand.New(rand.NewPCG(*seed, 0))
	steps := []string{"FROM STDIN", lastStatement, markContent, "SELECT receipt"}
	modes := [][]string{{"--replace-where", "part = 1", "--select", "id, name, 1 AS part"}, nil, {"--mode", "replace"}, {"--commit", "checkpoint", "--checkpoint-rows", "100"}}
	counts := map[string]int{}
	for round := range *kills {
		t.Run(strconv.Itoa(round), func(t *testing.T) {
			d := newDatabase(t, []string{"POSTGRES", "POSTGRES_STOCK"}[round%2], unconstrained)
			d.WriteSource(300, 0, 20)
			mode := round / 2 % len(modes)
			scoped := mode == 0
			if scoped {
				d.sql(`ALTER TABLE orders ADD part int DEFAULT 1;
					INSERT INTO orders SELECT -i, 'old', 1 + i % 2 FROM generate_series(1, 200) i`)
			}
			args := d.args("orders.csv", "a", modes[mode]...)
			table := []string{address(d.user, d.server), "--table", d.schema + ".orders"}
			defer d.CollectGarbage(table...)()
			anyRequests := make([]string, random.IntN(20))
			p, action := d.pause(after(slices.Concat(steps[:1+random.IntN(len(steps))], anyRequests)...), args...)
			if round%18 < 2 {
				counts["server"]++
				if out, err := exec.Command("../../../../../scripts/services/postgres-sink", "crash", service(t, "POSTGRES_SINK_DIR")).CombinedOutput(); err != nil {
					t.Fatalf("%v: %s", err, out)
				}
			} else {
				counts["client"]++
				_ = p.Cmd.Process.Kill()
			}
			action <- []tcpproxy.Action{tcpproxy.Forward, tcpproxy.DropRequest}[random.IntN(2)]
			d.Wait(p)
			d.assert("SELECT count(*) % 100, count(*) - count(DISTINCT id) FROM orders", "0|0")
			if scoped { // all of the old rows, or all of the new ones
				d.assert("SELECT (count(*), count(*) FILTER (WHERE id < 0)) IN ((100, 100), (300, 0)) FROM orders WHERE part = 1", "t")
			}
			if random.IntN(2) == 0 {
				counts["state deleted"]++
				d.loseState()
			}
			if random.IntN(3) == 0 {
				counts["two processes"]++
				for _, p := range []*harness.Process{d.Start("clinkctl", args...), d.Start("clinkctl", append(args, "--state", d.Path("other"))...)} {
					if r := d.Wait(p); r.Code != 0 {
						t.Logf("a competing process exited with %d: %s", r.Code, r.Err)
					}
				}
			}
			d.exits(0, args...)
			if scoped {
				d.assert("WITH other AS (DELETE FROM orders WHERE part = 2 RETURNING id) SELECT count(*) FROM other", "100")
			}
			d.assertRows(300)
			d.assertNothingOpen()
			if scoped { // the commit record has only a digest of the selected literal
				d.Verify(slices.Concat([]string{d.Path("orders.csv")}, table, modes[mode], []string{"--source"})...)
			} else {
				d.Verify(append(table, "--source")...)
			}
		})
	}
	t.Logf("seed %d: %v", *seed, counts)
}
