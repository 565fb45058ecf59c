//go:build integration

package changes_test

import "testing"

func TestSuggestedResyncOfANameWithALineBreak(t *testing.T) {
	const table = "\"n\nl\""
	j := newJob(t, "CREATE TABLE "+table+" (id int PRIMARY KEY); INSERT INTO "+table+" VALUES (1)", toMirror)
	j.run().Exits(0, "")
	j.mirror.exec("DELETE FROM " + table)
	j.Wait(j.Start("bash", "-c", j.suggestion(j.verify(), 4))).Exits(0, "")
	if rows := j.mirror.value("SELECT count(*) FROM " + table); rows != "1" {
		t.Errorf("the mirror has %s rows, want 1", rows)
	}
}
