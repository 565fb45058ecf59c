//go:build integration

package changes_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// crowd is a mirror whose tables t0 to t11 share a problem. Its table "sound" has none.
type crowd struct{ *remoteJob }

const crowdSize = 12

func newCrowd(t *testing.T, kind string) crowd {
	t.Parallel()
	j := crowd{newManyTables(t, kind, crowdSize)}
	j.from.query("CREATE TABLE sound (id int PRIMARY KEY)")
	return j
}

func (j crowd) sh(code int, command string) harness.Result {
	j.T.Helper()
	r := j.Wait(j.Start("sh", "-c", `cd "$0" && `+command, j.Path(".")))
	if r.Code != code {
		j.T.Fatalf("%s: exit %d, want %d:\n%s%s", command, r.Code, code, r.Out, r.Err)
	}
	return r
}

// brief runs a command, and fails if its output names every table.
func (j crowd) brief(code int, command string) harness.Result {
	j.T.Helper()
	r := j.sh(code, command)

	// The summary of a run lists up to 25 tables.
	text := regexp.MustCompile(`(?m)^.* rows? +log position.*$`).ReplaceAllString(r.Out+r.Err, "")
	named := map[string]bool{}
	for _, name := range regexp.MustCompile(`\bt\d+\b`).FindAllString(text, -1) {
		named[name] = true
	}
	if len(named) >= crowdSize {
		j.T.Errorf("%s names every table:\n%s", command, text)
	}
	return r
}

// find returns the group of a pattern in a command's output.
func (j crowd) find(r harness.Result, pattern string) string {
	j.T.Helper()
	match := regexp.MustCompile(pattern).FindStringSubmatch(r.Out + r.Err)
	if match == nil {
		j.T.Fatalf("no %s in:\n%s%s", pattern, r.Out, r.Err)
	}
	return strings.TrimSpace(match[1])
}

const (
	runShop       = "clinkctl run shop.yaml"
	nextPattern   = `\nnext: (.*)`
	scriptPattern = `(-- SQL script.*\n(?: *(?:ALTER|GRANT) .*\n)+)`
)

func TestCrowdLacksKeys(t *testing.T) {
	j := newCrowd(t, onPostgres)
	j.from.query(forTables(crowdSize, "ALTER TABLE TABLE_NAME DROP id"))
	r := j.brief(4, runShop).Says("12 tables (", "To fix them all, add set_replica_identity: true")
	j.brief(0, "clinkctl status shop.yaml").Prints("the replica identity lacks", "--set set_replica_identity=true")
	j.brief(4, "clinkctl status shop.yaml --check")
	j.brief(4, "clinkctl verify shop.yaml")
	j.brief(4, "clinkctl doctor shop.yaml").Prints("for all of them, add set_replica_identity: true")

	j.sh(4, runShop+" --verbose").Says("t9 has no primary key")
	j.sh(4, runShop+" --json").Prints("t9 has no primary key")
	j.sh(0, "clinkctl status shop.yaml --verbose").Prints("t9: it is postponed")

	j.brief(0, j.find(r, nextPattern))
	j.sh(0, runShop).Prints("up to date")
}

func TestCrowdIsAlteredAndDropped(t *testing.T) {
	j := newCrowd(t, onPostgres)
	j.sh(0, "clinkctl plan shop.yaml --summary").Prints("Tables:")
	j.sh(0, "clinkctl plan shop.yaml").Prints("table: public.t9").Says("add --summary")

	j.brief(0, runShop)
	j.to.query("CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN new; END';" +
		forTables(crowdSize, "CREATE TRIGGER audit BEFORE INSERT ON TABLE_NAME FOR EACH ROW EXECUTE FUNCTION f()"))
	j.from.query(forTables(crowdSize, "UPDATE TABLE_NAME SET n = 2"))
	j.brief(4, runShop).Prints("the mirror has triggers")
	j.to.query(j.find(j.sh(4, runShop+" --verbose"), scriptPattern))
	j.brief(0, runShop).Says("copying a table again", "likewise for 9 tables")

	j.to.query(forTables(crowdSize, "DROP TABLE TABLE_NAME"))
	j.brief(4, "clinkctl verify shop.yaml").Prints("missing: 12 tables")
	j.brief(0, "clinkctl status shop.yaml").Prints(" lost ")

	j.from.query(forTables(crowdSize, "DROP TABLE TABLE_NAME"))
	j.sh(0, j.find(j.brief(4, runShop), "all 12 missing tables, run `(.*?)`"))
	j.sh(0, runShop)
}

func TestCrowdIsUnreadable(t *testing.T) {
	j := newCrowd(t, onPostgres)
	role := j.from.query("SELECT current_database()")[0] + "_reader"
	j.from.query("CREATE ROLE " + role + " LOGIN PASSWORD 'test-secret'")
	t.Cleanup(func() { j.from.query("DROP OWNED BY " + role + "; DROP ROLE " + role) })
	j.Env["SOURCE"] = strings.Replace(j.Env["SOURCE"], "//clink:", "//"+role+":", 1)

	const export = "clinkctl run --from env:SOURCE --from-tables '*' --to 'out/{table}/' --quiet"
	j.from.query(j.find(j.brief(64, export), `To fix them all, run: (.*)`))
	j.sh(0, export)
}

func TestBinlogCrowdIsNotInnoDB(t *testing.T) {
	j := newCrowd(t, onMariaDB)
	j.from.query(forTables(crowdSize, "ALTER TABLE TABLE_NAME ENGINE = MyISAM"))
	r := j.brief(4, runShop).Prints("the storage engine is not InnoDB")
	if n := strings.Count(r.Err, "tables without transactions"); n != 1 {
		t.Errorf("the notice is logged %d times", n)
	}

	j.from.query(j.find(j.sh(4, runShop+" --verbose"), scriptPattern))
	j.brief(0, runShop)
}

func TestBinlogCrowdHasZeroDates(t *testing.T) {
	j := newCrowd(t, onMariaDB)
	j.Env["COPY"] = newSide(t, onPostgres).url

	// PostgreSQL lacks the collation of label, which is another warning.
	j.from.query("SET sql_mode = '';" + forTables(crowdSize, "ALTER TABLE TABLE_NAME DROP label, ADD TABLE_NAME_day date DEFAULT '0000-00-00'"))
	r := j.brief(4, runShop).Prints("it is postponed: a column has the date 0000-00-00")
	j.brief(0, j.find(r, nextPattern))
}
