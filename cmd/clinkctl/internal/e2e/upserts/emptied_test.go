package upserts

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// emptied kills a run in its second file, and clears the table before the retry.
func emptied(f *fixture) {
	for _, name := range []string{"kept-state", "lost-state"} {
		f.snapshot(name, 1, 5)
		f.WriteFile(name+".ndjson", f.ReadFile(name+".ndjson")+f.record("", key{"a:b", 6}, name+"-last"))
		args := f.args(name, f.batchRows(2), "--checkpoint-rows=3")
		f.killAt(name+"-last", args...)
		f.exec("TRUNCATE TABLE @")
		if name == "lost-state" {
			f.loseState()
		}
		r := f.exits(0, append(args, "--json")...)
		r.Says("being written again")
		if name == "kept-state" {
			r.Prints(`"upserts": 6`)
		}
		f.assertModel()
	}
}

// dropped removes a table between a run's decision and the end of its commit, and follows the advice.
func dropped(f *fixture) {
	f.snapshot("rows", 1, 5)
	f.WriteFile("rows.ndjson", f.ReadFile("rows.ndjson")+f.record("", key{"a:b", 6}, "last-row"))
	args := f.args("rows", f.batchRows(2))
	f.killAt("last-row", args...)
	f.exec("DROP TABLE @")
	if f.backend == "cassandra" { // without transactions, the run cannot be sure that it has written nothing
		f.Env["CASSANDRA_PASSWORD"] = password
		for _, verb := range []string{"resolve", "run"} {
			_, next, _ := strings.Cut(f.exits(4, args...).Says("\nnext: clinkctl "+verb).Err, "\nnext: ")
			command, _, _ := strings.Cut(next, "\n")
			f.ends(0, f.Start("sh", "-c", command))
		}
	} else {
		f.exits(64, args...).Says("does not exist", "run the same command again")
	}
	f.exits(0, args...)
	f.assertModel()
}

func TestRecreated(t *testing.T) { emptiedSuite(t, sqlite, "append", "upsert") }

// emptiedSuite recreates a table that has rejected the fifth of six rows.
func emptiedSuite(t *testing.T, server func(*testing.T) sqlServer, modes ...string) {
	t.Parallel()
	backend := server(t).backend
	const all = "1\n2\n3\n4\n5\n6"
	stopped := func(t *testing.T, key string, flags ...string) (*database, []string) {
		d := newDatabase(t, server, "CREATE TABLE t (id int PRIMARY KEY, CHECK (id <> 5))")
		args := d.job("t", key, "id\n"+all+"\n", append(flags, d.batchRows(1), "--checkpoint-rows=2")...)
		d.exits(4, args...)
		d.sql("DROP TABLE t; CREATE TABLE t (id int PRIMARY KEY)")
		return d, args
	}
	reload := func(d *database, args []string) {
		r := d.exits(4, args...)
		r.Says("emptied or recreated", "--again 1")
		d.exits(0, d.Offered(r, "again, run")...)
		d.exits(4, args...)
		d.assert("SELECT count(*) FROM t", "0")
		d.exits(0, append(slices.Clip(args), "--again=1")...)
		d.assert("SELECT id FROM t ORDER BY id", all)
	}
	for _, mode := range modes {
		key := map[string]string{"append": "", "upsert": "id"}[mode]
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			var flags []string
			if key == "" && backend == "mysql" { // only an append in batches can stop halfway
				flags = []string{inBatches}
			}

			links := "3"
			if key == "" && backend == "postgres" { // it rejects an appended row before the third commits
				links = "2"
			}

			if key != "" || backend == "mysql" {
				t.Run("Replay", func(t *testing.T) {
					d, args := stopped(t, key, flags...)
					d.exits(0, args...).Says("being written again")
					d.assert("SELECT id FROM t ORDER BY id", all)
					assertEqual(t, 0, len(spoolFiles(d)))
				})
				t.Run("LostSpool", func(t *testing.T) {
					d, args := stopped(t, key, flags...)
					for _, file := range spoolFiles(d) {
						assertEqual(t, nil, os.Remove(file))
					}
					reload(d, args)
				})
			}
			t.Run("ChainReloaded", func(t *testing.T) {
				d, args := stopped(t, key, append(flags, "--commit=checkpoint")...)
				reload(d, args)
				d.assert("SELECT count(*) FROM clinkctl_metadata WHERE name LIKE '.clinkctl/dropped-%'", links)
			})
			t.Run("ChainConsumed", func(t *testing.T) {
				d, args := stopped(t, key, append(flags, "--commit=checkpoint")...)
				d.loseState()
				d.exits(4, args...)
				d.sql("INSERT INTO t VALUES (9)")
				d.exits(0, d.Offered(d.exits(4, args...), "continue with")...)
				d.assert("SELECT id FROM t ORDER BY id", "5\n6\n9")
				d.sql("DELETE FROM t")
				d.loseState()
				d.exits(4, args...).Says("was emptied")
			})
		})
	}
}

func spoolFiles(d *database) (files []string) {
	assertEqual(d.T, nil, filepath.WalkDir(d.Path("state"), func(path string, e os.DirEntry, err error) error {
		if err == nil && !e.IsDir() && strings.Contains(e.Name(), ".sub") {
			files = append(files, path)
		}
		return err
	}))
	return files
}
