//go:build integration

package changes_test

import (
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// newZeroDatesJob returns a job whose tables have only unique keys. That of "days" has a date.
func newZeroDatesJob(t *testing.T) *job {
	j := newBinlogJob(t, `SET sql_mode = '';
		CREATE TABLE pairs (a int NOT NULL, b int NOT NULL, n int NOT NULL, seen datetime NOT NULL, stamp timestamp NOT NULL DEFAULT 0, UNIQUE (a, b));
		INSERT INTO pairs VALUES (1, 1, 1, 0, 0), (2, 2, 2, 0, 0), (3, 3, 3, 0, 0);
		CREATE TABLE days (a int NOT NULL, day date NOT NULL, UNIQUE (a, day));
		INSERT INTO days VALUES (1, 0)`, toMirror)
	j.write(`tables: "*", zero_dates: "null"`, following)
	return j
}

// runZeroDates changes the source and runs the job. It checks the number of copies, the mirror's rows
// and its NOT NULL columns.
func (j *job) runZeroDates(change string, copies int, notNull string) {
	j.T.Helper()
	j.change(change)
	r := j.run().Exits(0, "")
	if got := strings.Count(r.Err, "table again"); got != copies {
		j.T.Errorf("%s: %d copies, want %d:\n%s", change, got, copies, r.Err)
	}
	j.verify().Exits(0, "")

	got := j.mirror.value(`SELECT coalesce(string_agg(table_name || '.' || column_name, ' ' ORDER BY table_name, column_name), 'none')
		FROM information_schema.columns WHERE table_name IN ('days', 'pairs') AND is_nullable = 'NO'`)
	if got != notNull {
		j.T.Errorf("%s: the NOT NULL columns are %s, want %s", change, got, notNull)
	}
}

func TestBinlogZeroDatesAffectOnlyDates(t *testing.T) {
	j := newZeroDatesJob(t)
	j.run().Exits(0, "")
	j.runZeroDates("DELETE FROM pairs WHERE a = 1", 0, "days.a pairs.a pairs.b pairs.n")
}

// 0.5.0 created these mirrors without keys and NOT NULL. They get both with their next copy.
func TestBinlogUpgradeWithZeroDates(t *testing.T) {
	t.Parallel()
	harness.OnlyRelease(t, harness.Version050, harness.Slim, func(t *testing.T, release harness.Release) {
		j := newZeroDatesJob(t)
		j.Using(release, func() { j.Wait(j.Start("clinkctl", "run", j.file)).Exits(0, "") })

		j.LoseState()
		j.runZeroDates("SET sql_mode = ''; INSERT INTO pairs VALUES (4, 4, 4, 0, 0)", 0, "none")
		j.runZeroDates("DELETE FROM pairs WHERE a = 1", 1, "pairs.a pairs.b pairs.n")
		j.runZeroDates("DELETE FROM pairs WHERE a = 2", 0, "pairs.a pairs.b pairs.n")
	})
}
