//go:build integration && !slim

package iceberg

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// changelog generates changes of 60 keys, and keeps the rows that they leave.
type changelog struct {
	random *rand.Rand
	first  int            // the lowest key
	rows   map[int]string // as CSV
}

const changelogColumns = "__row_kind:string,id:int64,name:string,n:int64"

func newChangelog(first int) *changelog {
	return &changelog{rand.New(rand.NewPCG(*seed, uint64(first))), first, map[int]string{}}
}

// next returns a CSV file in which keys repeat and change, and rows move among the values of name.
func (c *changelog) next() string {
	var csv strings.Builder
	csv.WriteString("__row_kind,id,name,n\n")
	remove := func(kind string) {
		id := c.first + c.random.IntN(60)
		delete(c.rows, id)
		fmt.Fprintf(&csv, "%s,%d,,\n", kind, id)
	}
	put := func(kind string) {
		id := c.first + c.random.IntN(60)
		c.rows[id] = fmt.Sprintf("%d,%s,%d", id, []string{"", "a", "b", "c", "d", "e"}[c.random.IntN(6)], c.random.Int32())
		fmt.Fprintf(&csv, "%s,%s\n", kind, c.rows[id])
	}
	for range 24 {
		switch c.random.IntN(5) {
		case 0:
			remove("delete")
		case 1:
			remove("update_before")
			put("update_after")
		default:
			put("insert")
		}
	}
	return csv.String()
}

// rowsAfter returns what readRows must find after the changes.
func rowsAfter(logs ...*changelog) string {
	var rows []string
	for _, c := range logs {
		rows = slices.AppendSeq(rows, maps.Values(c.rows))
	}
	slices.Sort(rows)
	return strings.Join(rows, " ")
}

// readRows returns the table's rows as sorted CSV records. pyiceberg and DuckDB must agree on them.
func (f *fixture) readRows() string {
	f.T.Helper()
	return f.python(`
a, b = (sorted(",".join("" if v is None else str(v) for v in row.values()) for row in rows.to_pylist()) for rows in (t.scan().to_arrow(), duckdb_rows(t)))
assert a == b, (a, b)
print(*a)`)
}

func (f *fixture) expectRows(want string) {
	f.T.Helper()
	if got := f.readRows(); got != want {
		f.T.Fatalf("seed %d: the table has\n%s\nwant\n%s", *seed, got, want)
	}
}

// TestUpsertKills kills upserts at random steps. The state may then be deleted, and two processes may race
// to finish while a second job upserts other keys. The three catalogs and two format versions share the kills.
func TestUpsertKills(t *testing.T) {
	eachCatalog(t, func(t *testing.T, kind string) {
		random := rand.New(rand.NewPCG(*seed, 1))
		for version := 2; version <= 3 && (version == 2 || kind != "bucket"); version++ {
			for left := (*kills + 5) / 6; left > 0; left -= 5 {
				killUpserts(newUpsertFixture(t, kind, version), random, min(left, 5))
			}
		}
	})
}

func killUpserts(f *fixture, random *rand.Rand, kills int) {
	f.flags = append(f.flags, "--columns", changelogColumns, "--partition-by", "name", "--checkpoint-rows", "16", "--commit-wait", "1m", "--queue")
	own, other := newChangelog(-random.IntN(1000)), newChangelog(100+random.IntN(1000))
	var steps, runs, visible int
	for killed := 0; killed < kills; {
		before := rowsAfter(own, other)
		runs++
		flags := f.batch(fmt.Sprint("own", runs), own.next())
		if steps > 0 {
			f.Env["KILL_AT"] = fmt.Sprint(1 + random.IntN(steps))
		}
		if r := f.Wait(f.Start("clinkctl-killed", f.command(flags...)...)); r.Code != -1 {
			steps, _ = strconv.Atoi(f.exits(0, r).Out)
			steps += steps / 3 // later runs read more files
			continue
		}
		killed++
		if got := f.readRows(); got == rowsAfter(own, other) {
			visible++
		} else if got != before {
			f.T.Fatalf("seed %d: a kill at step %s left %s", *seed, f.Env["KILL_AT"], got)
		}
		if random.IntN(3) == 0 {
			check(f.T, os.RemoveAll(f.Path("state")))
		}
		runs++
		commands := [][]string{flags, f.batch(fmt.Sprint("other", runs), other.next(), "--name", "other", "--state", f.Path("other"))}
		if random.IntN(2) == 0 {
			commands = append(commands, slices.Concat(flags, []string{"--state", f.Path("rival")}))
		}
		var started []*harness.Process
		for _, flags := range commands {
			if *tableBucket { // its catalog can lose concurrent commits
				f.run(0, flags...)
			} else {
				started = append(started, f.Start("clinkctl", f.command(flags...)...))
			}
		}
		for _, p := range started {
			f.exits(0, f.Wait(p))
		}
		f.expectRows(rowsAfter(own, other))
		f.expect(upsertSnapshots, fmt.Sprint(runs))
	}
	f.T.Logf("seed %d: %d runs, %d kills, %d after the snapshot", *seed, runs, kills, visible)
}
