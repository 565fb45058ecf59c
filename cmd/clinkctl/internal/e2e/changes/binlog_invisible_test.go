//go:build integration

package changes_test

import (
	"strings"
	"testing"
)

const invisibleTable = `CREATE TABLE u (id int PRIMARY KEY, note int, early int INVISIBLE);
	INSERT INTO u (id, note, early) VALUES (1, 2, 3)`

func hidingNote() string {
	return forServer("ALTER TABLE u ALTER COLUMN note SET INVISIBLE", "ALTER TABLE u MODIFY note int INVISIBLE")
}

func TestBinlogMirrorHoldsInvisibleColumns(t *testing.T) {
	eachServer(t, func(t *testing.T, to string) {
		c := newCopier(t, onMariaDB, to, mirroringFrom(onMariaDB), invisibleTable)
		c.run().Exits(0, "")
		c.to.expect("SELECT id, note, early FROM u", "1 2 3")

		c.from.query("ALTER TABLE u ADD tier int NOT NULL DEFAULT 1 INVISIBLE, ADD late int INVISIBLE; INSERT INTO u (id, tier, late) VALUES (2, 5, 6)")
		assertNoCopy(t, c.run())
		c.to.expect("SELECT id, tier, late FROM u ORDER BY id", "1 1 ", "2 5 6")

		c.from.query(hidingNote() + "; UPDATE u SET note = 7 WHERE id = 2")
		c.run().Exits(0, "")
		c.to.expect("SELECT id, note FROM u ORDER BY id", "1 2", "2 7")
		assertSettled(t, c.verify().Exits(0, ""))

		c.to.query("UPDATE u SET early = 0")
		if r := c.verify(); r.Code == 0 {
			t.Errorf("verify ignores an invisible column: %s", r.Out)
		}
	})
}

func TestBinlogJobThatOmitsInvisibleColumns(t *testing.T) {
	const warning = "invisible columns are not exported: `early`;"
	c := newCopier(t, onMariaDB, onPostgres, mirroringFrom(onMariaDB), invisibleTable)
	c.under("fail")
	c.run().Exits(0, "").Says(warning)
	c.run().Exits(0, "").Says(warning)
	if r := c.verify().Exits(0, ""); !strings.Contains(r.Out+r.Err, warning) {
		t.Errorf("verify does not name the column: %s%s", r.Out, r.Err)
	}

	// A column that the job has exported stays.
	c.from.query(hidingNote() + "; UPDATE u SET note = 7")
	c.run().Exits(0, "").Says(warning)
	c.to.expect("SELECT * FROM u", "1 7")

	// The log does not have the earlier values of the omitted column.
	c.under("add")
	c.run().Exits(0, "")
	c.to.expect("SELECT * FROM u", "1 7 3")
}

func TestBinlogSnapshotsNameInvisibleColumns(t *testing.T) {
	c := newCopier(t, onMariaDB, onPostgres, replacing, invisibleTable)
	c.run().Exits(0, "").Says("invisible columns are not exported: `early`;")
	c.from.query(hidingNote())
	c.run().Exits(0, "").Says("invisible columns are not exported: `note`, `early`;")
}
