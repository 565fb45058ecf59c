//go:build integration && unix && long

package changes_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"testing"
	"time"
)

// TestFaultsOfHostedMirror kills a read-only role's mirror, which loses its slot in every other round.
// Repeating the command must be enough.
func TestFaultsOfHostedMirror(t *testing.T) {
	s := newServer(t)
	j := newJobOn(t, s.host, bank, toMirror)
	j.source.exec("CREATE PUBLICATION everything FOR ALL TABLES; CREATE ROLE etl LOGIN REPLICATION IN ROLE pg_read_all_data")
	j.Env["SOURCE"] = j.source.url("etl")
	j.write(`tables: "public.*"`, "mirror: true", "publication: everything", "on_log_gap: copy", "step_bytes: 32KiB")
	must(t, os.WriteFile(s.dir+"/workload.sql", []byte(workload), 0o644))
	j.sync()

	random := rand.New(rand.NewPCG(*seed, 0))
	interrupted := 0
	for round := range *faults {
		j.source.exec(randomDDL(random, round))
		if round%2 == 0 {
			j.source.exec("SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_replication", "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots")
		}
		load := s.command(fmt.Sprintf("exec pgbench -n -c 2 -R 100 -t 60 -f workload.sql '%s'", j.source.url("clink")))
		must(t, load.Start())

		victim := j.Start("clinkctl", "run", j.file)
		time.Sleep(time.Duration(random.IntN(1000)) * time.Millisecond)
		if !victim.Exited() {
			interrupted++
		}
		j.inject([]string{"kill", "kill and lose the state"}[random.IntN(2)], victim, s)

		must(t, load.Wait())
		j.sync("--wait", "30s")
	}
	t.Logf("%d of %d kills interrupted a run", interrupted, *faults)
}
