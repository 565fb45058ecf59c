//go:build integration

package upserts

import (
	"encoding/hex"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

// replace returns the command that replaces a scope of t, or all of it. Unlike job, it keeps its source.
func (d *database) replace(where, csv string, flags ...string) []string {
	mode := "--replace-where=" + where
	if where == "" {
		mode = "--mode=replace"
	}
	args := d.job("t", "", csv, append(flags, mode)...)
	name := fmt.Sprintf("in%d.csv", d.loads)
	d.WriteFile(name, csv)
	args[1], args[3] = "--name="+strings.TrimSuffix(name, ".csv"), d.Path(name)
	return args
}

func TestMySQLReplace(t *testing.T) {
	d := newDatabase(t, mysql, `CREATE TABLE t (id int PRIMARY KEY, at timestamp(6) NULL, region varchar(20) CHARACTER SET latin1, KEY (at));
		SET time_zone = '+00:00';
		INSERT INTO t VALUES (1, '2026-01-01 23:59:59.999999', 'eu'), (2, '2026-01-02', 'eu'), (3, '2026-01-02 23:59:59.999999', 'eu'), (4, '2026-01-03', 'eu'),
			(5, '2026-01-02', 'EU'), (6, '2026-01-02', 'éu'), (7, '2026-01-02', 'eu '), (8, NULL, 'eu'), (9, NULL, 'x'' OR ''1')`)
	const ids = "SELECT group_concat(id ORDER BY id) FROM t"
	d.exits(0, d.replace("day(AT) = 2026-01-02 AND region = eu", "id,at,region\n10,2026-01-03T01:00:00+02:00,eu\n", "--verbose")...).Prints("guarantee: exactly_once")
	d.assert(ids, "1,4,5,6,7,8,9,10")
	d.exits(4, d.replace("region = 'x'' OR ''1'", "id,region\n")...).Says("the old rows were kept")
	d.exits(0, d.replace("region = 'x'' OR ''1'", "id,region\n", "--on-empty=write")...)
	d.exits(0, d.replace("region = 'x'' OR ''1'", "id,region\n")...) // there is nothing to keep
	d.exits(0, d.replace("region = éu", "id,region\n11,éu\n")...)
	d.assert(ids, "1,4,5,7,8,10,11")
	for where, problem := range map[string]string{"id = x": `"x"`, "day(id) = 2026-01-02": "day", "day(at) = monday": "monday", "other = 1": `"other"`} {
		d.exits(64, d.replace(where, "id,at\n1,2026-01-02\n")...).Says(problem)
	}
	d.exits(0, d.replace("", "id\n1\n2\n3\n", d.batchRows(2))...)
	d.assert(ids, "1,2,3")
	d.assert(`SELECT json_extract(CONVERT(data USING utf8mb4), '$.replaced.removed') FROM clinkctl_metadata WHERE name LIKE 'receipt/%' ORDER BY name`, "2\n1\n1\n7")
	d.exits(0, d.replace("", "", "--on-empty=write")...)
	d.assert(ids, "NULL")
}

func TestMySQLReplaceIsAtomic(t *testing.T) {
	d := newDatabase(t, mysql, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (9)")
	d.exits(65, d.replace("", "id\n1\n2\n3\n4\n5\n2\n6\n", d.batchRows(4))...).Says("in1.csv:7:", "1062")
	d.assert("SELECT id FROM t", "9")
}

func TestMySQLReplaceForeignKeys(t *testing.T) {
	d := newDatabase(t, mysql, `CREATE TABLE t (id int PRIMARY KEY, parent int, CONSTRAINT tree FOREIGN KEY (parent) REFERENCES t (id));
		CREATE TABLE child (id int, FOREIGN KEY (id) REFERENCES t (id) ON DELETE SET NULL); INSERT INTO t VALUES (1, NULL), (2, 1), (3, 2); INSERT INTO child VALUES (3)`)
	d.exits(64, d.replace("", "id\n1\n")...).Says(cascadeRefusal, "child")
	d.sql("DROP TABLE child")
	d.exits(0, d.replace("", "id,parent\n4,\n5,4\n")...)
	d.sql("ALTER TABLE t DROP FOREIGN KEY tree; ALTER TABLE t ADD FOREIGN KEY (parent) REFERENCES t (id) ON DELETE CASCADE")
	d.exits(64, d.replace("id = 4", "id\n4\n")...).Says(cascadeRefusal)
	d.assert("SELECT id FROM t ORDER BY id", "4\n5")
	d.exits(0, d.replace("", "id\n6\n")...)
	d.sql("CREATE TABLE child (id int, FOREIGN KEY (id) REFERENCES t (id)); INSERT INTO child VALUES (6)")
	d.exits(64, d.replace("", "id\n6\n7\n")...).Says("--delete-missing")
	d.assert("SELECT id FROM t", "6")
}

// The old run is held just before it takes the claim.
func TestMySQLReplaceOrder(t *testing.T) {
	for name, c := range map[string]struct {
		newer string
		code  int
		want  string
	}{
		"same scope": {"day = 1", 4, "new"}, "whole table": {"", 4, "new"}, "overlap": {"v = new", 4, "new"}, "disjoint": {"day = 2", 0, "new\nold"},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDatabase(t, mysql, "CREATE TABLE t (day int, v text)")
			d.to = d.url(d.proxy.Addr)
			old, action := d.pause(hex.EncodeToString([]byte(`"holder"`)), d.replace("day = 1", "day,v\n1,old\n")...)
			d.exits(0, d.replace(c.newer, fmt.Sprintf("day,v\n%d,new\n", 2-c.code/4), "--state", d.Path("other"))...)
			action <- tcpproxy.Forward
			d.ends(c.code, old)
			d.assert("SELECT v FROM t ORDER BY v", c.want)
		})
	}
}

// Its receipt does not change until it commits, but a replace must not be taken for dead.
func TestMySQLReplaceInProgress(t *testing.T) {
	d := newDatabase(t, mysql, "CREATE TABLE t (day int, v text)")
	d.to = d.url(d.proxy.Addr)
	slow, action := d.pause("slow-row", d.replace("day = 1", "day,v\n1,slow-row\n")...)
	other := d.replace("day = 2", "day,v\n2,other\n", "--state", d.Path("other"))
	d.exits(5, other...).Says("is applying its changes")
	action <- tcpproxy.Forward
	d.ends(0, slow)
	d.exits(0, other...)
	d.assert("SELECT v FROM t ORDER BY day", "slow-row\nother")
}

func TestMySQLReplaceFinishesAnUpsertFirst(t *testing.T) {
	d := newDatabase(t, mysql, "CREATE TABLE t (id int PRIMARY KEY, v text)")
	d.to = d.url(d.proxy.Addr)
	args := d.job("t", "id", "id,v\n1,a\n2,second-row\n", d.batchRows(1))
	d.WriteFile("upsert.csv", d.ReadFile("in.csv"))
	args[3] = d.Path("upsert.csv")
	d.killAt("second-row", args...)
	d.exits(0, d.replace("", "id,v\n3,c\n", "--wait=1m")...)
	d.exits(0, args...)
	d.assert("SELECT id FROM t", "3")
}

// atomicKills kills replaces or exactly-once appends at random requests. The table never shows part of one.
func atomicKills(f *fixture, random *rand.Rand, appends bool) {
	var requests int64 // of an undisturbed run
	for round, killed := 0, 0; killed < *kills; round++ {
		name := fmt.Sprint("k", round)
		region := []string{"eu", "EU", "us"}[random.IntN(3)]
		before := maps.Clone(f.model)
		mode, whole := "--replace-where=region = "+region, round%4 == 3
		if appends {
			mode = "--mode=append"
			whole = false
			region = name
		} else if whole {
			mode = "--mode=replace"
		}
		maps.DeleteFunc(f.model, func(k key, _ string) bool { return whole || k.Region == region })
		var text strings.Builder
		for _, id := range random.Perm(40)[:30] {
			text.WriteString(f.record("", key{region, int64(id)}, name))
		}
		f.WriteFile(name+".ndjson", text.String())
		args := slices.Concat([]string{"run", "--from", f.Path(name + ".ndjson"), "--to", f.url(f.proxy.Addr), "--key", name, mode, f.batchRows(4)}, f.flags)
		if appends {
			args = append(args, "--checkpoint-rows=12")
		}
		var seen atomic.Int64
		at, action := requests-random.Int64N(requests/int64(1+round%2)+1), []tcpproxy.Action{tcpproxy.Forward, tcpproxy.DropRequest}[random.IntN(2)]
		process := make(chan *harness.Process, 1)
		f.proxy.Intercept(func([]byte) tcpproxy.Action {
			if seen.Add(1) != at {
				return tcpproxy.Forward
			}
			_ = (<-process).Cmd.Process.Kill()
			return action
		})
		p := f.Start("clinkctl", args...)
		process <- p
		r := f.Wait(p)
		switch f.proxy.Intercept(nil); r.Code {
		case 0:
			requests = seen.Load()
		case -1:
			if rows := f.rows(); !maps.Equal(rows, before) && !maps.Equal(rows, f.model) {
				f.T.Fatalf("round %d left the table partly changed: %v", round, rows)
			}
			killed++
			if killed%2 == 0 {
				f.loseState()
			}
			f.exits(0, append(args, "--wait=1m")...)
		default:
			f.T.Fatalf("round %d: exit %d: %s", round, r.Code, r.Err)
		}
		f.assertModel()
		if rows := f.ids(); len(rows) != len(f.model) {
			f.T.Fatalf("round %d left %d rows, want %d", round, len(rows), len(f.model))
		}
	}
}

func TestMySQLReplaces(t *testing.T) {
	t.Parallel()
	t.Run("Kills", func(t *testing.T) {
		t.Logf("-seed %d", *seed)
		atomicKills(newFixture(t, mysql(t).target), rand.New(rand.NewPCG(*seed, 0)), false)
	})
}

func TestMySQLReplaceSeesForeignKeysWithTableGrants(t *testing.T) {
	d := newDatabase(t, mysql, `CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE plain (id int, FOREIGN KEY (id) REFERENCES t (id));
		CREATE TABLE child (id int, FOREIGN KEY (id) REFERENCES t (id) ON DELETE CASCADE); INSERT INTO t VALUES (9); INSERT INTO child VALUES (9)`)
	d.sql(fmt.Sprintf(`CREATE USER %s IDENTIFIED BY '%s'; GRANT CREATE, SELECT, INSERT, UPDATE ON clinkctl_metadata TO %[1]s;
		GRANT SELECT, INSERT, UPDATE, DELETE ON t TO %[1]s; GRANT SELECT ON plain TO %[1]s; GRANT SELECT ON child TO %[1]s`, d.schema, password))
	d.to = strings.Replace(d.to, "clink:", d.schema+":", 1)
	d.exits(64, d.replace("", "id\n1\n")...).Says(cascadeRefusal, "child")
	d.sql("DROP TABLE child")
	d.exits(0, d.replace("", "id\n1\n")...)
}
