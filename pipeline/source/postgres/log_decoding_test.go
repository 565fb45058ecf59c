package postgres

import (
	"errors"
	"strconv"
	"testing"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/clinkctl/clinkctl/pipeline/source/internal/capturetest"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
)

// windowCase is what happens to the table (id, note, body) between two runs, and the second run's outcome.
type windowCase struct {
	name  string
	steps func(s *script)
	want  string
}

func runWindows(t *testing.T, cases []windowCase) {
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			s := newScript(t, "id", "note", "body")
			c.steps(s)
			capturetest.Expect(t, s.run(), c.want)

			// Whatever has happened must not affect the next window.
			capturetest.Expect(t, s.run(), "")
		})
	}
}

func TestDecodeWrites(t *testing.T) {
	runWindows(t, []windowCase{
		{"insert", func(s *script) { s.insert("1", "", null) }, "insert 1||NULL"},
		{"update", func(s *script) { s.update(nil, "1", "a", "b") }, "update_after 1|a|b"},
		{"delete", func(s *script) { s.delete("1", "a", "b") }, "delete 1|NULL|NULL"},
		{"new key", func(s *script) { s.update([]string{"1", "a", "b"}, "2", "a", "b") }, "update_before 1|NULL|NULL; update_after 2|a|b"},
		{"kept large value", func(s *script) { s.update(nil, "1", "a", kept) }, "update_after 1|a|unchanged"},
		{"kept large value in the old row", func(s *script) {
			s.full = true
			s.update([]string{"1", "a", "large"}, "1", "b", kept)
		}, "update_after 1|b|large"},
		{"truncate", func(s *script) {
			s.insert("1", "a", "b")
			s.truncate()
			s.rewrite()
			s.insert("2", "c", "d")
		}, "insert 1|a|b; truncate NULL|NULL|NULL; insert 2|c|d"},
		{"transaction that was exported", func(s *script) {
			s.insert("1", "a", "b")
			s.stored.LSN = s.lsn + 1
			s.insert("2", "c", "d")
		}, "insert 2|c|d"},
	})
}

func TestMigrationsWithoutACopy(t *testing.T) {
	runWindows(t, []windowCase{
		{"new column", func(s *script) {
			s.insert("1", "a", "b")
			s.add("tag")
			s.insert("2", "c", "d", "e")
		}, "insert 1|a|b|NULL; insert 2|c|d|e"},
		{"constant default", func(s *script) {
			s.insert("1", "a", "b")
			s.addWithDefault("tag", "new")
			s.insert("2", "c", "d", null)
		}, "insert 1|a|b|new; insert 2|c|d|NULL"},
		{"dropped column", func(s *script) {
			s.insert("1", "a", "b")
			s.drop("note")
			s.insert("2", "d")
		}, "insert 1|b; insert 2|d"},
		{"renamed column", func(s *script) {
			s.insert("1", "a", "b")
			s.rename("note", "remark")
			s.insert("2", "c", "d")
		}, "insert 1|a|b; insert 2|c|d"},
		{"renamed key", func(s *script) {
			s.delete("1", "a", "b")
			s.rename("id", "code")
		}, "delete 1|NULL|NULL"},
		{"another name for a while", func(s *script) {
			s.rename("note", "spare")
			s.insert("1", "a", "b")
			s.rename("spare", "remark")
		}, "insert 1|a|b"},
		{"rename that is rolled back and repeated", func(s *script) {
			s.rename("note", "remark")
			s.run()
			s.rename("remark", "note")
			s.insert("1", "a", "b")
			s.rename("note", "remark")
		}, "insert 1|a|b"},
		{"names swapped for a while", func(s *script) {
			for i := range 2 {
				s.rename("note", "spare")
				s.rename("body", "note")
				s.rename("spare", "body")
				s.insert(strconv.Itoa(i), "a", "b")
			}
		}, "insert 0|a|b; insert 1|a|b"},
		{"new column under a former name", func(s *script) {
			s.drop("note")
			s.run()
			s.add("note")
			s.insert("1", "b", "c")
			s.rename("note", "tag")
		}, "insert 1|b|c"},
		{"column replaced and then renamed", func(s *script) {
			s.insert("1", "a", "b")
			s.drop("note")
			s.add("note")
			s.update(nil, "1", "b", "backfill")
			s.rename("note", "remark")
		}, "insert 1|b|NULL; update_after 1|b|backfill"},
		{"temporary column", func(s *script) {
			s.add("spare")
			s.insert("1", "a", "b", "c")
			s.drop("spare")
		}, "insert 1|a|b"},
		{"text to varchar", func(s *script) {
			s.insert("1", "a", "b")
			s.alter("note").Type = pgtype.VarcharOID
		}, "insert 1|a|b"},
		{"VACUUM FULL", (*script).rewrite, ""},
	})
}

func TestMigrationsThatNeedACopy(t *testing.T) {
	runWindows(t, []windowCase{
		{"another table", func(s *script) { s.table.OID = "1" }, "copy: dropped and created again"},
		{"published again", func(s *script) { s.table.Member = "2" }, "copy: removed from the publication"},
		{"another type", func(s *script) { s.alter("note").Type = pgtype.JSONOID }, "copy: column note was altered"},
		{"converted values", func(s *script) {
			s.alter("note")
			s.rewrite()
		}, "copy: column note was altered"},
		{"volatile default", func(s *script) {
			s.add("tag")
			s.rewrite()
		}, "copy: the new column tag may have values"},
		{"replaced column", func(s *script) {
			s.drop("note")
			s.add("note")
		}, "copy: the new column note may have taken the name"},
		{"swapped names", func(s *script) {
			s.rename("note", "spare")
			s.rename("body", "note")
			s.rename("spare", "body")
		}, "copy: column note was renamed to body"},
		{"another type for a while", func(s *script) {
			s.alter("note").Type = pgtype.ByteaOID
			s.insert("1", `\x61`, "b")
			s.alter("note").Type = pgtype.TextOID
		}, "copy: column note had another type"},
		{"last column replaced and then renamed", func(s *script) {
			s.drop("body")
			s.add("body")
			s.update(nil, "1", "a", "backfill")
			s.rename("body", "text")
		}, "copy: which one the log calls body"},
		{"name of a dropped column for a while", func(s *script) {
			s.rename("body", "tag")
			s.insert("1", "a", "b")
			s.drop("tag")
			s.add("tag")
		}, "copy: which one the log calls tag"},
		{"column that the catalog cannot explain", func(s *script) {
			s.table.Columns[1].Name = "other"
			s.insert("1", "a", "b")
			s.table.Columns[1].Name = "note"
		}, "copy: match no state of the table"},
	})
}

func TestWindowEndsAfterTheMarker(t *testing.T) {
	s := newScript(t, "id")
	s.insert("1")
	marker := s.lsn + 5
	s.commit()
	end := s.lsn + 1
	s.insert("2")

	b := s.newBatch(false)
	var to position
	d := newDecoding(b, &to, marker)
	for i := 0; !d.done; i++ {
		if err := d.message(t.Context(), s.messages[i]); err != nil {
			t.Fatal(err)
		}
	}

	capturetest.Expect(t, capturetest.Outcome(t, b.rows, b.tables[0].Captured), "insert 1")
	if to.LSN != end || to.Witness.LSN != end-1 {
		t.Errorf("the window ends at %v with the witness %v, want %v", to.LSN, to.Witness.LSN, end)
	}
}

func TestRestoredServerLacksTheWitness(t *testing.T) {
	seen := witness{LSN: pglogrepl.LSN(20), Micros: 5}
	for received, isRestored := range map[witness]bool{seen: false, {LSN: 20, Micros: 6}: true, {LSN: 30, Micros: 5}: true} {
		b := newScript(t, "id").newBatch(false)
		b.from.Witness = seen
		d := newDecoding(b, &position{}, 100)
		d.unverified = true

		err := errors.Join(d.begin(witness{LSN: 10}), d.begin(received))
		if _, diverged := errors.AsType[*changes.Diverged](err); diverged != isRestored {
			t.Errorf("after the commit %v: got %v", received, err)
		}
	}
}
