//go:build integration

package changes_test

import (
	"strings"
	"testing"
)

func TestErrorsQuoteOnlyAPublishedKey(t *testing.T) {
	j := newJob(t, "CREATE TABLE t (email varchar(9) PRIMARY KEY, day date); ALTER TABLE t REPLICA IDENTITY FULL; INSERT INTO t VALUES ('secret@x', 'infinity')", toFiles)
	j.run().Exits(65, "").Says(`in the row with {"email":"secret@x"}`)
	j.write(allTables, `select: "* REPLACE (sha256(email) AS email)"`)
	if r := j.run("--json").Exits(65, "").Says("infinity"); strings.Contains(r.Out+r.Err, "secret@x") {
		t.Errorf("the masked key is shown: %s%s", r.Out, r.Err)
	}
}
