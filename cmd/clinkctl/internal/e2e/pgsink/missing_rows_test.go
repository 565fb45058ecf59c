//go:build integration

package pgsink

import (
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

const allIDs = "SELECT string_agg(id::text, ',' ORDER BY id) FROM orders"

// newNumbered returns a database whose workspace has the files 1.csv to 4.csv, with one row each.
func newNumbered(t *testing.T) *database {
	t.Parallel()
	d := newDatabase(t, "POSTGRES", "")
	for _, id := range strings.Fields("1 2 3 4") {
		d.WriteFile(id+".csv", harness.Header+id+",x\n")
	}
	return d
}

// followOffer runs the first command that a warning suggests.
func (d *database) followOffer(r harness.Result) {
	d.T.Helper()
	_, rest, _ := strings.Cut(r.Err, "`clinkctl ")
	command, _, _ := strings.Cut(rest, "`")
	d.exits(0, strings.Fields(strings.ReplaceAll(command, "'", ""))...)
}

func TestNextKeyNoticesLoss(t *testing.T) {
	var backUp, restore string
	for _, table := range []string{"orders", "clinkctl_metadata", "clinkctl_commits"} {
		backUp += "CREATE TABLE old_" + table + " AS TABLE " + table + ";"
		restore += "TRUNCATE " + table + "; INSERT INTO " + table + " OVERRIDING SYSTEM VALUE TABLE old_" + table + ";"
	}
	for name, c := range map[string]struct{ event, flags, lost, want string }{
		"restored":      {restore, "", "2, 3", "1,2,3,4"},
		"scoped":        {restore, "--replace-where id={key}", "2, 3", "1,2,3,4"},
		"dropped":       {"DROP TABLE orders", "", "1, 2, 3", "1,2,3,4"},
		"recreated":     {"DROP TABLE orders, clinkctl_metadata, clinkctl_commits", "", "1, 2, 3", "1,2,3,4"},
		"replaced":      {restore, "--mode replace", "", "4"},
		"only metadata": {"DROP TABLE clinkctl_metadata, clinkctl_commits", "", "", "1,2,3,4"},
		"consumed":      {"TRUNCATE orders", "", "", "4"},
	} {
		t.Run(name, func(t *testing.T) {
			d := newNumbered(t)
			job := d.jobFile("source: {path: '" + d.Path("{key}.csv") + "'}")
			load := func(code int, keys string) harness.Result {
				return d.exits(code, append([]string{"run", job, "--keys", keys}, strings.Fields(c.flags)...)...)
			}
			load(0, "1")
			d.sql(backUp)
			load(0, "2,3")
			d.sql(c.event)
			if c.lost == "" {
				load(0, "4")
			} else {
				d.exits(4, "status", "--check", "--failed-keys", job).Prints("keys lack rows") // before any run has noticed
				r := load(4, "4")
				d.exits(4, "status", "--check", "--failed-keys", job).Prints("keys lack rows")
				d.followOffer(r.Says("keys " + c.lost + ": a destination has lost"))
			}
			d.exits(0, "status", "--check", "--failed-keys", job)
			d.assert(allIDs, c.want)
		})
	}
}
