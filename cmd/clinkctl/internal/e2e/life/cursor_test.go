package life_test

import (
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"
)

// cursorEvents are the steps of a life whose source is a table.
var cursorEvents = map[string]event{
	"run":              events["run"],
	"killed run":       {6, (*life).killedRun},
	"new rows":         {6, func(l *life, _ *job, n int) { l.insertRows(1 + n%7) }},
	"updated rows":     {3, (*life).updateRows},
	"restarted source": {1, (*life).restartSource},
	"switched commit":  {2, func(_ *life, j *job, _ int) { j.checkpoints = !j.checkpoints }},
	"edit":             {2, (*life).edit},
	"lost state":       events["lost state"],
	"other host":       events["other host"],
	"consumer":         events["consumer"],
	"backup":           events["backup"],
	"restore":          events["restore"],
	"table loss":       events["table loss"],
	"resume":           events["resume"],
	"abandon":          events["abandon"],
	"inspect":          events["inspect"],

	"deleted newest row": {2, (*life).deleteNewestRow},
	"quiet run":          events["quiet run"],
	"prune":              events["prune"],
	"cleanup":            events["cleanup"],
	"early cleanup":      events["early cleanup"],
	"rotated user":       {3, events["rotated user"].do},
}

// playCursor runs the lives of jobs that follow a cursor.
func playCursor(t *testing.T, source func(*life) database, open func(*life, string) destination) {
	playEvents(t, cursorEvents, (*lives+3)/4, func(l *life) { l.beginCursor(source, open) })
}

func (l *life) beginCursor(source func(*life) database, open func(*life, string) destination) {
	l.table = &sourceTable{timed: l.Dated, rows: &file{}, items: map[int]int{}}
	l.Keyed = false
	l.Evolving = false
	l.files = []*file{l.table.rows}
	l.begin(open)
	l.table.database = source(l)
	l.table.exec("CREATE TABLE s (id bigint, region bigint, item bigint, pos " + map[bool]string{true: "timestamp", false: "bigint"}[l.table.timed] + ")")
	l.insertRows(6)
}

// database holds a source table.
type database interface {
	url() string
	exec(statement string)
}

// sqliteSource is a file that moves with the checkout.
type sqliteSource struct{ *life }

func newSQLiteSource(l *life) database { return sqliteSource{l} }

func (s sqliteSource) url() string { return "sqlite://" + s.checkout + "/source.db" }

func (s sqliteSource) exec(statement string) {
	db, err := sql.Open("sqlite", s.checkout+"/source.db?_pragma=synchronous(off)")
	s.must(err)
	_, err = db.Exec(statement)
	s.must(errors.Join(err, db.Close()))
}

// sourceTable is the table s, whose cursor is pos. Each version of an item has its own ID.
type sourceTable struct {
	database
	timed bool        // the cursor is a timestamp with ties, and otherwise a unique integer
	clock int         // the highest cursor value: the integer, or hours after epoch
	rows  *file       // the current IDs
	items map[int]int // by ID
}

// epoch is far enough in the past that a life's clock never reaches the present.
var epoch = time.Now().UTC().AddDate(-1, 0, 0).Truncate(time.Hour)

func (t *sourceTable) now() time.Time { return epoch.Add(time.Duration(t.clock) * time.Hour) }

// settings shortens the lag as the clock advances, so that new timestamps need no waiting.
func (t *sourceTable) settings() string {
	lag := "1ms"
	if t.timed {
		lag = fmt.Sprintf("%dm\ncursor_zone: UTC", int(time.Since(t.now()).Minutes())-30)
	}
	return "incremental: cursor\ncursor: pos\nlag: " + lag + "\n"
}

// next returns the cursor value of a transaction's row number i, as SQL.
func (t *sourceTable) next(i int) string {
	if !t.timed || i%3 == 0 {
		t.clock++
	}
	if t.timed {
		return t.now().Format("'" + time.DateTime + "'")
	}
	return strconv.Itoa(t.clock)
}

// upserts reports whether the first destination keeps only the latest version of each item.
func (l *life) upserts() bool { return l.table != nil && l.IDs&2 != 0 && !l.sinks[0].deletes() }

// newVersion returns the ID of a new row, which may be delivered once. An item stays in its region.
func (l *life) newVersion(item int) int {
	l.nextID++
	if l.nextID%2 != item%2 {
		l.nextID++
	}
	id := l.nextID
	l.values[id] = row{"id": strconv.Itoa(id), "region": strconv.Itoa(id % 2), "item": strconv.Itoa(item)}
	l.table.rows.rows, l.table.items[id] = append(l.table.rows.rows, id), item
	for _, s := range l.sinks {
		s.most[id] = 1
	}
	return id
}

func (l *life) insertRows(n int) {
	for i := range n {
		id := l.newVersion(l.nextID + 1)
		l.table.exec(fmt.Sprintf("INSERT INTO s VALUES (%d, %d, %[1]d, %[3]s)", id, id%2, l.table.next(i)))
	}
}

// updateRows advances the cursor of some rows. A version that was not exported before never will be.
func (l *life) updateRows(_ *job, n int) {
	rows := l.table.rows
	for i := range 1 + n%4 {
		at := (n + 5*i) % len(rows.rows)
		old := rows.rows[at]
		rows.rows = slices.Delete(rows.rows, at, at+1)
		l.table.exec(fmt.Sprintf("UPDATE s SET id = %d, pos = %s WHERE id = %d", l.newVersion(l.table.items[old]), l.table.next(i), old))
		if l.upserts() {
			delete(l.sinks[0].least, old)
		}
	}
}

// deleteNewestRow deletes a row whose cursor value is not used again. It leaves more rows than restartSource inserts.
func (l *life) deleteNewestRow(*job, int) {
	f := l.table.rows
	if last := len(f.rows) - 1; last >= 6 {
		l.table.exec(fmt.Sprint("DELETE FROM s WHERE id = ", f.rows[last]))
		f.rows = f.rows[:last]
	}
}

var moveToBeginning = regexp.MustCompile("`(clinkctl position [^`]*--move-to beginning[^`]*)`")

// restartSource empties the table and restarts its integer cursor. Without a sequence, that first looks like
// deleted rows. Each job must notice after one more insert, and suggest a command that exports the new rows.
func (l *life) restartSource(_ *job, n int) {
	if l.table.timed || l.table.clock < 6 {
		return
	}
	l.catchUp()
	l.table.exec("DELETE FROM s")
	l.table.clock, l.table.rows.rows = 0, nil
	l.insertRows(1 + n%4)
	for _, j := range l.jobs {
		if j.started {
			l.unattended("run", l.jobFile(j))
		}
	}
	l.insertRows(1)
	for _, s := range l.sinks {
		s.restore = nil // a backup has positions of the former table
	}
	for _, j := range l.jobs {
		if !j.started {
			continue
		}
		advice := moveToBeginning.FindStringSubmatch(l.call("run", l.jobFile(j)).text)
		if advice == nil {
			l.t.Fatal("the run does not say that the cursor has gone back")
		}
		if l.call("status", l.jobFile(j), "--check").Code == 0 {
			l.t.Fatal("status --check passes although the cursor has gone back")
		}
		if r := l.call(words(advice[1])...); r.Code != 0 {
			l.t.Fatalf("the suggested command exits %d", r.Code)
		}
	}
}
