//go:build integration

package changes_test

import "testing"

const edgeValues = `(id int PRIMARY KEY, up int, day date, at timestamptz, price numeric(8,2), note text);
	INSERT INTO t VALUES (1, 2, 'infinity', '0044-03-15 12:00Z BC', 'NaN', E'a\t\\N'), (2, NULL, '10000-01-01', '-infinity', -0.05, '')`

// A copy is a COPY, in binary if every column can be, and falls back to upserts.
func TestCopyInBulk(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ source, mirror, statement string }{
		"binary":           {statement: "COPY%binary)"},
		"text":             {source: "ALTER TABLE t ADD took interval DEFAULT '1 day'", statement: "COPY%STDIN"},
		"self-referencing": {mirror: "ALTER TABLE t ADD FOREIGN KEY (up) REFERENCES t", statement: "INSERT%"},
		"refused":          {mirror: "ALTER TABLE t ADD CHECK (current_query() NOT LIKE 'COPY%')", statement: "INSERT%"},
	} {
		t.Run(name, func(t *testing.T) {
			j := newJob(t, "CREATE TABLE t "+edgeValues+"; ALTER TABLE t REPLICA IDENTITY FULL;"+c.source, toMirror)
			j.run().Exits(0, "")
			j.mirror.exec("ALTER TABLE t ADD CHECK (current_query() LIKE '" + c.statement + "') NOT VALID;" + c.mirror)
			j.source.exec("UPDATE t SET price = price + 1")
			j.run("--resync", "t").Exits(0, "")
			if got, want := j.mirror.value("TABLE t ORDER BY id"), j.source.value("TABLE t ORDER BY id"); got != want {
				t.Errorf("the mirror has\n%s\nwant\n%s", got, want)
			}
		})
	}
}
