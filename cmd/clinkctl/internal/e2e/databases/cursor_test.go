package databases

import (
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/stage"
)

func cursor(column string, lag time.Duration, zone string) *plan.Cursor {
	return &plan.Cursor{Column: column, Lag: plan.Duration(lag), Zone: zone}
}

// window checks the IDs after low, and returns the new position.
func (db *database) window(c *plan.Cursor, low string, want ...int64) string {
	db.T.Helper()
	s := db.open(c)
	w := s.Snapshot.(source.Windowed)
	high, err := w.Window(db.T.Context(), low)
	check(db.T, err)
	count, err := w.Count(db.T.Context(), low, high)
	check(db.T, err)
	equal(db.T, fmt.Sprint(count, s.read(s.split())), fmt.Sprint(len(want), want))
	if len(want) == 0 {
		equal(db.T, high, low)
	}
	return high
}

func (db *database) windowError(c *plan.Cursor, low string) error {
	s := db.open(c)
	defer source.Close(s.Snapshot)
	_, err := s.Snapshot.(source.Windowed).Window(db.T.Context(), low)
	return err
}

// insertAt inserts a row whose timestamp is the wall clock of at.
func (db *database) insertAt(id int, at time.Time) {
	db.exec("CREATE TABLE IF NOT EXISTS t (id bigint, at "+db.timestamp+", day date)",
		fmt.Sprintf("INSERT INTO t VALUES (%d, '%s', '%s')", id, at.Format(time.DateTime), at.Format(time.DateOnly)))
}

func testIntegerCursor(t *testing.T, db *database) {
	db.exec("CREATE TABLE t (id bigint)")
	c := cursor("id", 0, "")
	db.window(c, "")
	db.exec("INSERT INTO t VALUES (-1), (9), (10)")
	equal(t, db.window(c, "", -1, 9, 10), "10")
	db.window(c, "10")
	db.window(c, "11")
	db.exec("INSERT INTO t VALUES (9007199254740992), (9007199254740993)")
	equal(t, db.window(c, "9007199254740992", 9007199254740993), "9007199254740993")
}

func testTimeCursor(t *testing.T, db *database) {
	// A zone in which it is midday, so that the date cannot change during the test.
	zone, err := time.LoadLocation(fmt.Sprintf("Etc/GMT%+d", time.Now().UTC().Hour()-12))
	check(t, err)
	now := time.Now().In(zone)
	db.insertAt(1, now.Add(-24*time.Hour))
	db.insertAt(2, now.Add(-24*time.Hour))
	db.insertAt(3, now.Add(-20*time.Minute))
	position := db.window(cursor("at", 30*time.Minute, zone.String()), "", 1, 2)
	db.window(cursor("at", time.Hour, zone.String()), position)
	// Late commits within the lag: a tie with the highest value, and a lower one.
	db.insertAt(4, now.Add(-20*time.Minute))
	db.insertAt(5, now.Add(-25*time.Minute))
	db.insertAt(6, now.Add(20*time.Minute))
	c := cursor("at", 0, zone.String())
	db.window(c, now.Add(-25*time.Minute).UTC().Format(time.RFC3339), 3, 4)
	position = db.window(c, position, 3, 4, 5)
	if current := time.Now().In(zone).Format("2006-01-02T15:04:05"); position >= current {
		t.Errorf("position %s covers %s, which a row can still receive", position, current)
	}
	equal(t, db.window(cursor("day", time.Minute, zone.String()), "", 1, 2), now.AddDate(0, 0, -1).Format(time.DateOnly))
}

func testBadCursor(t *testing.T, db *database) {
	db.exec("CREATE TABLE t (id bigint, tie bigint, gap bigint, name text, day date)",
		"INSERT INTO t VALUES (1, 5, 1, 'a', '2020-01-01'), (2, 5, NULL, 'b', '2020-01-01')")
	for _, c := range []struct{ column, zone, low, want string }{
		{"tie", "", "", "not unique"}, {"tie", "", "5", "not unique"},
		{"name", "", "", "has type string"}, {"missing", "", "", "no column"},
		{"day", "", "", "no time zone"}, {"day", "Mars", "", "unknown cursor time zone"},
		{"id", "", "1 OR 1=1", "not an integer"}, {"day", "UTC", "yesterday", "not a date"},
	} {
		err := db.windowError(cursor(c.column, 0, c.zone), c.low)
		contains(t, err, c.want)
		equal(t, errors.Is(err, stage.ErrRefused), true)
	}
	_, isDataError := errors.AsType[*format.DataError](db.windowError(cursor("gap", 0, ""), "1"))
	equal(t, isDataError, true)
}

func testIncremental(t *testing.T, db *database) {
	db.fill(1000)
	args := db.command("--from-table", "t", "--incremental", "cursor", "--cursor", "id", "--lag", "10ms", "--subtasks", "2")
	db.call(0, args...)
	db.call(0, args...)
	db.exec("INSERT INTO t VALUES (1002, 0, 'new')")
	check(t, os.RemoveAll(db.Path("state")))
	db.call(0, args...)
	checkOneSnapshot(t, db.published(), 1001)
	db.exec("INSERT INTO t VALUES (1001, 0, 'later than the lag')")
	db.call(4, args...).Says("lag")
}
