//go:build integration

package changes_test

import (
	"testing"
)

// loseHostAfterDecision leaves a commit record without its transaction, state and spools. The mirror must
// have the triggers of loseTransaction, which go on refusing until skip_refuse is emptied.
func (j *job) loseHostAfterDecision() {
	j.T.Helper()
	j.mirror.exec("DELETE FROM skip_refuse; INSERT INTO skip_refuse VALUES (false)")
	j.source.exec("UPDATE t SET id = id + 10; UPDATE u SET n = n + 1")
	if r := j.run().Says("not now"); r.Code != 4 {
		j.T.Fatalf("exit %d, want an unfinished run: %s", r.Code, r.Err)
	}
	j.LoseState()
}

func TestMirrorReadsTheChangesOfALostSpoolAgain(t *testing.T) {
	j := newJob(t, plain, toMirror)
	j.sync()
	j.mirror.exec(loseTransaction + "; INSERT INTO t VALUES (-1, 0)") // a copy would delete this row
	j.loseHostAfterDecision()
	j.loseHostAfterDecision()

	// No other command may acknowledge the lost run's changes, or prune the position before them.
	j.call("plan").Exits(0, "")
	j.call("position").Exits(0, "")
	j.call("gc", "--prune", "--yes").Exits(0, "")
	next := j.suggestion(j.verify(), 3)

	j.mirror.exec("DELETE FROM skip_refuse")
	j.shell(next).Exits(0, "").Says("returns to its previous position")
	j.call("status", "--check").Exits(0, "")
	j.call("verify").Exits(0, "")

	if kept := j.mirror.exec("DELETE FROM t WHERE id = -1 RETURNING id"); len(kept) != 1 {
		t.Error("the table was copied again")
	}
	j.assertEqual()
}
