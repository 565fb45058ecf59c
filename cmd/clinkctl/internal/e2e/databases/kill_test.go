package databases

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

var (
	kills = flag.Int("kills", 3, "exports to kill per database")
	seed  = flag.Uint64("seed", 1, "seed of the kill points")
)

// testKills kills exports at random journal records while a writer updates every 50th row in one
// transaction. After a retry, each row must be published once, and those rows with one version.
func testKills(t *testing.T, db *database) {
	const rows = 2000
	db.fill(rows)
	var writer sync.WaitGroup
	var commits atomic.Int64
	defer writer.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	writer.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(5 * time.Millisecond) {
			if err := db.session("UPDATE t SET version = version + 1 WHERE id % 50 = 0"); err != nil {
				t.Error(err)
				return
			}
			commits.Add(1)
		}
	})
	random := rand.New(rand.NewPCG(*seed, 0))
	killed := 0
	restarted := 0
	for killed < *kills {
		if db.exports > 20**kills {
			t.Fatal("the exports finish before they can be killed")
		}
		args := db.command("--from-table", "t", "--key", "k", "--checkpoint-rows", "200", "--subtasks", fmt.Sprint(1+random.IntN(3)))
		journals, records := db.Path(fmt.Sprintf("state/job%d/*/journal", db.exports)), 1+random.IntN(20)
		p := db.Start("clinkctl", args...)
		eventually(t, func() bool { return strings.Count(db.glob(journals), "\n") >= records })
		_ = p.Cmd.Process.Kill() // it may have finished
		if db.Wait(p).Code == -1 {
			killed++
		}
		before := commits.Load()
		eventually(t, func() bool { return commits.Load() > before+1 })
		db.call(0, args...)
		restarted += strings.Count(db.glob(journals), `"begun":`) - 1
		checkOneSnapshot(t, db.published(), rows)
	}
	t.Logf("seed %d: %d kills, %d restarted from a new snapshot, %d concurrent commits", *seed, killed, restarted, commits.Load())
	killLoads(db, random, rows)
}

// killLoads kills a cursor job that commits ranges, at random journal records, and sometimes deletes
// its state. No kill may cost a published row, and in the end each row must be published once.
func killLoads(db *database, random *rand.Rand, rows int) {
	loads := 0
	for killed := 0; killed < *kills; loads++ {
		if loads > 20**kills {
			db.T.Fatal("the loads finish before they can be killed")
		}
		args := db.load("id", "--checkpoint-rows", "250", "--expect-rows", fmt.Sprint(rows), "--subtasks", fmt.Sprint(1+random.IntN(3)))
		state, published := db.Path(fmt.Sprint("state/job", db.exports)), 0
		records := func() int { return strings.Count(db.glob(state+"/*/journal"), "\n") }
		for finished := false; !finished; {
			last := records() + 1 + random.IntN(20)
			p := db.Start("clinkctl", args...)
			eventually(db.T, func() bool { return p.Exited() || killed < *kills && records() >= last })
			_ = p.Cmd.Process.Kill() // it may have finished
			r := db.Wait(p)
			if finished = r.Code != -1; !finished {
				killed++
			}
			before := published
			if published = len(db.values("id")); published < before || r.Code > 0 {
				db.T.Fatalf("seed %d: exit %d with %d rows published, after %d: %s", *seed, r.Code, published, before, r.Err)
			}
			if random.IntN(2) == 0 {
				check(db.T, os.RemoveAll(state))
			}
		}
		db.hasOneTo("id", rows)
		equal(db.T, db.commits(), "[250 250 250 250 250 250 250 250]")
	}
	db.T.Logf("seed %d: %d kills in %d loads", *seed, *kills, loads)
}

func checkOneSnapshot(t *testing.T, published string, rows int) {
	t.Helper()
	ids := map[int]bool{}
	versions := map[int]bool{}
	lines := 0
	for line := range strings.Lines(published) {
		var row struct{ ID, Version int }
		check(t, json.Unmarshal([]byte(line), &row))
		ids[row.ID] = true
		lines++
		if row.ID%50 == 0 {
			versions[row.Version] = true
		}
	}
	if lines != rows || len(ids) != rows || len(versions) != 1 {
		t.Fatalf("seed %d: %d rows with %d IDs from %d snapshots, want %d from one", *seed, lines, len(ids), len(versions), rows)
	}
}
