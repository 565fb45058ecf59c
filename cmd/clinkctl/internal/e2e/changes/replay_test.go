//go:build integration

package changes_test

import (
	"regexp"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

// loseTransaction makes a mirror lose its open transaction when the mark is written. If skip_refuse has a
// row, it also refuses the replay.
const loseTransaction = `CREATE TABLE skip_refuse (armed bool);
	CREATE FUNCTION lose() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
		PERFORM pg_terminate_backend(pid, 5000) FROM pg_locks WHERE relation = 't'::regclass AND mode = 'RowExclusiveLock' AND pid <> pg_backend_pid()
			AND database = (SELECT oid FROM pg_database WHERE datname = current_database());
		IF FOUND THEN UPDATE skip_refuse SET armed = true; PERFORM nextval('losses'); END IF;
		RETURN NULL; END $$;
	CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
		IF (SELECT armed FROM skip_refuse) THEN RAISE 'not now'; END IF;
		RETURN NULL; END $$;
	CREATE SEQUENCE losses;
	CREATE TRIGGER lose AFTER INSERT ON clinkctl_metadata EXECUTE FUNCTION lose();
	CREATE TRIGGER refuse AFTER INSERT OR UPDATE ON u EXECUTE FUNCTION refuse();
	ALTER TABLE u ENABLE ALWAYS TRIGGER refuse`

func TestLostTransactionIsReplayed(t *testing.T) {
	j := newJob(t, plain, toMirror, toFiles)
	j.sync()
	j.mirror.exec(loseTransaction)
	j.source.exec("UPDATE t SET id = id + 10; UPDATE u SET n = 2")
	j.sync()
	if j.mirror.value("SELECT is_called FROM losses") != "t" {
		t.Fatal("the transaction was not lost")
	}

	for _, loseSpools := range []bool{false, true} {
		before := j.mirror.value("TABLE t ORDER BY id")
		confirmed := j.source.value("SELECT confirmed_flush_lsn FROM pg_replication_slots WHERE database = current_database()")
		j.mirror.exec("INSERT INTO skip_refuse VALUES (false)")
		j.source.exec("UPDATE t SET id = id + 10; UPDATE u SET n = n + 1")
		r := j.run().Says("not now")
		if r.Code != 4 || j.mirror.value("TABLE t ORDER BY id") != before ||
			j.source.value("SELECT confirmed_flush_lsn FROM pg_replication_slots WHERE database = current_database()") != confirmed {
			t.Fatalf("exit %d, and the mirror or the slot has moved: %s", r.Code, r.Err)
		}
		j.mirror.exec("DELETE FROM skip_refuse")
		if !loseSpools {
			j.shell(j.suggestion(j.verify(), 3)).Exits(0, "")
			j.assertEqual()
			continue
		}
		j.LoseState()
		run := regexp.MustCompile(`resolve (\w+)`).FindStringSubmatch(j.run().Says("resolve").Err)[1]
		j.Call(production.Wiring(), "resolve", run, "--all", "--as", "lost", "--reason", "the disk is gone")
		j.repair(4, "has lost staged changes")
		j.source.exec("UPDATE t SET n = 0")
		j.sync()
	}
}
