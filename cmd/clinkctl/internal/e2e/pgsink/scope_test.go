//go:build integration

package pgsink

import (
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

const (
	days = `CREATE TABLE orders (id int, day date, region text DEFAULT 'eu');
		INSERT INTO orders VALUES (1, '2026-01-01'), (2, '2026-01-02'), (3, NULL);`
	monday, tuesday = "day = 2026-01-01", "day = 2026-01-02"
	impatient       = "--set=sinks.0.postgres.lock_timeout=100ms"
)

func (d *database) assertIDs(want string) {
	d.T.Helper()
	d.assert("SELECT string_agg(id::text, ' ' ORDER BY id) FROM orders", want)
}

// dayArgs returns the command that loads one row of id,day under the given key.
func (d *database) dayArgs(key, row string, flags ...string) []string {
	d.WriteFile(key+".csv", "id,day\n"+row+"\n")
	return d.args(key+".csv", key, append(flags, "--state", d.Path(key))...)
}

// loseTransaction leaves a run without its transaction.
func (d *database) loseTransaction(at func([]byte) bool, args []string) {
	d.killAt(at, args...)
	if d.gid() != "" {
		d.sql("ROLLBACK PREPARED '" + d.gid() + "'")
	}
}

func (d *database) open(options map[string]any) stage.Sink {
	d.T.Helper()
	options["table"] = d.schema + ".orders"
	at, err := backend().Expand(d.url(), options, 0)
	d.check(err)
	at.Spool = d.Path("spool")
	sink, err := backend().Open(d.T.Context(), at, true)
	d.check(err)
	d.T.Cleanup(func() { d.check(sink.Close()) })
	return sink
}

func (d *database) check(err error) {
	d.T.Helper()
	if err != nil {
		d.T.Fatal(err)
	}
}

func TestScopedReplace(t *testing.T) {
	const setup = `CREATE TABLE orders (id int, "At" timestamptz, region text); INSERT INTO orders VALUES
		(1, '2025-12-31 23:59:59.999999Z', 'o''k'), (2, '2026-01-01 00:00Z', 'o''k'), (3, '2026-01-01 23:59:59.999999Z', 'o''k'),
		(4, '2026-01-02 00:00Z', 'o''k'), (5, '2026-01-01 12:00Z', 'O''K'), (6, NULL, 'o''k')`
	bothServers(t, setup, func(t *testing.T, d *database, _ bool) {
		d.Env["PGTZ"] = "Asia/Tokyo"
		scope := "--replace-where=day(at) = 2026-01-01 AND region = 'o''k'"
		d.WriteFile("in.csv", "id,at,region\n7,2026-01-01 20:00:00Z,o'k\n")
		d.load(0, "in.csv", "a", scope)
		d.assertIDs("1 4 5 6 7")
		d.WriteFile("local.csv", "id,at,region\n8,2026-01-01 05:00:00,o'k\n")
		d.load(65, "local.csv", "b", scope)
		d.assertIDs("1 4 5 6 7")
		d.WriteFile("empty.csv", "id,at,region\n")
		d.load(4, "empty.csv", "c", scope).Says("the old rows were kept")
		d.load(0, "empty.csv", "c", scope, "--on-empty=write")
		d.assertIDs("1 4 5 6")
		if r := d.load(0, "empty.csv", "nothing-to-keep", scope, "--verbose"); strings.Contains(r.Out, "old rows") {
			t.Error(r.Out)
		}
		d.load(0, "in.csv", "d", "--mode=replace")
		sink, runs := d.open(map[string]any{}).(stage.Replacer), strings.Fields(d.sql("SELECT run FROM clinkctl_commits ORDER BY seq"))
		for i, want := range []int64{2, 1, 4} {
			if rows, known, err := sink.Removed(t.Context(), runstate.Token(runs[i])); rows != want || !known {
				t.Errorf("replace %d removed %d rows (%v, %v), want %d", i, rows, known, err, want)
			}
		}
		if _, known, err := sink.Removed(t.Context(), "20261130t013000z7f3a9c1e"); known || err != nil {
			t.Errorf("an unknown run has a count: %v, %v", known, err)
		}
	})
}

func TestInvalidScopes(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "POSTGRES", days+`CREATE FUNCTION shift() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.day = NEW.day + 1; RETURN NEW; END';
		CREATE TRIGGER shift BEFORE INSERT ON orders FOR EACH ROW EXECUTE FUNCTION shift()`)
	for _, scope := range []string{"nope = 1", "day = soon", "day(id) = 2026-01-01", "day = '2026-01-01 10:00:00'"} {
		d.exits(64, d.dayArgs("a", "10,2026-01-01", "--replace-where", scope)...).Says("--replace-where")
	}
	d.exits(65, d.dayArgs("a", "10,2026-01-01", "--replace-where", monday)...).Says("1 of 1 rows do not match day = '2026-01-01'")
	d.assertIDs("1 2 3")
}

func TestOnlyOverlappingScopesWait(t *testing.T) {
	bothServers(t, days, func(_ *testing.T, d *database, _ bool) {
		p, action := d.pause(afterDecision(), d.dayArgs("a", "10,2026-01-01", "--replace-where", monday)...)
		d.exits(0, d.dayArgs("b", "20,2026-01-02", impatient, "--replace-where", tuesday+" AND id = 20")...)
		d.exits(0, d.dayArgs("c", "30,2026-01-03", impatient)...)
		for _, flag := range []string{"--replace-where=day(DAY) = 20260101", "--replace-where=id = 11", "--mode=replace"} {
			d.exits(5, d.dayArgs("d", "11,2026-01-01", impatient, flag)...)
		}
		waiting := d.Start("clinkctl", d.dayArgs("e", "12,2026-01-01", "--replace-where", monday)...)
		action <- tcpproxy.Forward
		d.Wait(p).Exits(0, "")
		d.Wait(waiting).Exits(0, "")
		d.assertIDs("2 3 12 20 30")
	})
}

func TestOldScopedReplace(t *testing.T) {
	t.Parallel()
	undecided := func() func([]byte) bool { return after(lastStatement) }
	const where = "--replace-where="
	for name, c := range map[string]struct {
		killAt          func() func([]byte) bool
		old, newer, row string
		code            int
		want            string
	}{
		"undecided, other day": {undecided, where + monday, where + tuesday, "20,2026-01-02", 0, "3 10 20"},
		"undecided, same day":  {undecided, where + monday, where + monday, "20,2026-01-01", 1, "2 3 20"},
		"other day":            {afterDecision, where + monday, where + tuesday, "20,2026-01-02", 0, "3 10 20"},
		"same day":             {afterDecision, where + monday, where + "day(day) = 20260101", "20,2026-01-01", 0, "2 3 20"},
		"whole table":          {afterDecision, where + monday, "--mode=replace", "20,2026-01-02", 0, "20"},
		"part of the day":      {afterDecision, where + monday, where + monday + " AND id = 20", "20,2026-01-01", 4, "1 2 3 20"},
		"append elsewhere":     {afterDecision, where + monday, "--mode=append", "20,2026-01-02", 0, "2 3 10 20"},
		"append in scope":      {afterDecision, where + monday, "--mode=append", "20,2026-01-01", 4, "1 2 3 20"},
		"old whole table":      {afterDecision, "--mode=replace", where + tuesday, "20,2026-01-02", 4, "1 3 20"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			servers := []string{"POSTGRES_STOCK"} // a rebuild makes the same checks as a replay
			if name == "other day" || name == "append in scope" {
				servers = append(servers, "POSTGRES")
			}
			for _, server := range servers {
				d := newDatabase(t, server, days)
				d.loseTransaction(c.killAt(), d.dayArgs("old", "10,2026-01-01", c.old))
				d.exits(0, d.dayArgs("new", c.row, c.newer)...)
				d.exits(c.code, "resume", "--state", d.Path("old"))
				d.assertIDs(c.want)
				if name == "append in scope" { // as the error advises
					d.sql("DELETE FROM orders WHERE day = '2026-01-01'")
					d.exits(0, "resume", "--state", d.Path("old"))
					d.assertIDs("2 3 10")
				}
				d.assertNothingOpen()
			}
		})
	}
}

func TestLostScopedReplacesEndInOrder(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "POSTGRES_STOCK", days)
	d.killAt(afterDecision(), d.dayArgs("a", "10,2026-01-01", "--replace-where", monday)...)
	d.killAt(afterDecision(), d.dayArgs("b", "11,2026-01-01", "--replace-where", monday)...)
	d.exits(0, "resume", "--state", d.Path("a"))
	d.exits(0, "resume", "--state", d.Path("b"))
	d.assertIDs("2 3 11")
}

func TestUpsertYieldsToNewerScopedReplace(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "POSTGRES", days+"ALTER TABLE orders ADD PRIMARY KEY (id)")
	p, action := d.pause(after("upsert/claim"), d.dayArgs("old", "10,2026-01-01", "--mode=upsert", "--primary-key=id")...)
	d.exits(0, d.dayArgs("new", "20,2026-01-01", "--replace-where", monday)...)
	action <- tcpproxy.Forward
	d.Wait(p).Exits(4, "").Says("superseded")
	d.assertIDs("2 3 20")
}

// A release's unfinished replace of the whole table must not delete the rows of a later scoped one.
func TestUpgradeBeforeAScopedReplace(t *testing.T) {
	t.Parallel()
	harness.EachRelease(t, harness.Slim, func(t *testing.T, release harness.Release) {
		bothServers(t, days, func(t *testing.T, d *database, _ bool) {
			d.Using(release, func() { d.loseTransaction(afterDecision(), d.dayArgs("whole", "20,2026-01-02", "--mode=replace")) })
			d.exits(0, d.dayArgs("a", "10,2026-01-01", "--replace-where", monday)...)

			d.exits(4, "resume", "--state", d.Path("whole")).Says("next: clinkctl resolve ", "--all --as lost")
			d.assertIDs("2 3 10")
		})
	})
}
