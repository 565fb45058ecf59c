//go:build integration

package changes_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

const shopUsers = `CREATE TABLE users (id int PRIMARY KEY, name text); INSERT INTO users VALUES (1, 'shop'), (2, 'shop');
	ALTER TABLE users REPLICA IDENTITY FULL;
	CREATE TABLE orders (id int PRIMARY KEY); INSERT INTO orders VALUES (1)`

func newShopJob(t *testing.T) *job { return newJob(t, shopUsers) }

// addCRM creates a second source, and returns a function that runs commands of its job into COPY.
func (j *job) addCRM(schema string) (database, func(command, flags string) harness.Result) {
	source := newDatabase(j.T, j.source.host)
	source.exec(schema)
	j.Env["CRM"] = source.url("clink")

	return source, func(command, flags string) harness.Result {
		return j.Call(production.Wiring(), strings.Fields(command+" --name crm --from env:CRM --to env:COPY "+flags)...)
	}
}

// pasteContaining runs the suggested command that contains a text.
func pasteContaining(w *harness.Workspace, r harness.Result, text string) {
	w.T.Helper()
	command := regexp.MustCompile("`(clinkctl [^`]*" + regexp.QuoteMeta(text) + "[^`]*)`").FindStringSubmatch(r.Err)
	if command == nil {
		w.T.Fatalf("no suggested command has %s:\n%s", text, r.Err)
	}
	w.Wait(w.Start("sh", "-c", command[1])).Exits(0, "")
}

func TestMirrorOwnerIsNamed(t *testing.T) {
	eachMirror(t, newShopJob, func(j *job, _, _ string) {
		j.shop("run", "--mirror").Exits(0, "")
		_, crm := j.addCRM("CREATE TABLE users (id int PRIMARY KEY, mail text); INSERT INTO users VALUES (7, 'crm'); ALTER TABLE users REPLICA IDENTITY FULL; CREATE TABLE leads (id int PRIMARY KEY)")

		refusal := crm("run", "--mirror").Exits(64, "").Says("public.users (job shop)")
		if strings.Contains(refusal.Err, "--resync") {
			j.T.Errorf("the advice would overwrite the other mirror: %s", refusal.Err)
		}

		separate := "--mirror --table " + regexp.MustCompile(`--table '(\S+)'`).FindStringSubmatch(refusal.Err)[1]
		crm("run", separate).Exits(0, "")
		crm("verify", separate+" --source").Exits(0, "")
		j.shop("verify", "--mirror --source").Exits(0, "")
	})
}

func TestMirrorOwnerReportsATakeover(t *testing.T) {
	eachMirror(t, newShopJob, func(j *job, _, _ string) {
		j.shop("run", "--mirror").Exits(0, "")
		source, crm := j.addCRM("CREATE TABLE leads (id int PRIMARY KEY); INSERT INTO leads VALUES (1)")
		crm("run", "--mirror").Exits(0, "")

		source.exec("CREATE TABLE users (id int PRIMARY KEY, name text); INSERT INTO users VALUES (7, 'crm'); ALTER TABLE users REPLICA IDENTITY FULL")
		pasteContaining(j.Workspace, crm("run", "--mirror").Exits(4, "").Says("belongs to job shop"), "--resync")

		// The former owner leaves that table alone, and keeps its other one current.
		j.source.exec("UPDATE users SET name = 'changed'; INSERT INTO orders VALUES (2)")
		j.shop("run", "--mirror").Exits(4, "").Says("job crm, which has taken it over").Prints("exported 1 row of 1 table")
		j.LoseState()
		takenOver := j.shop("run", "--mirror").Exits(4, "").Says("job crm, which has taken it over")
		crm("verify", "--mirror --source").Exits(0, "")

		pasteContaining(j.Workspace, takenOver, "--resync")
		crm("run", "--mirror").Exits(4, "").Says("job shop, which has taken it over")
		crm("run", "--mirror --exclude-tables public.users").Exits(0, "")
		j.shop("run", "--mirror").Exits(0, "")
		j.shop("verify", "--mirror --source").Exits(0, "")
	})
}

func TestMirrorOfOneTableHasAnOwner(t *testing.T) {
	const flags = "--from-table users --table users --incremental changes --mode upsert --create-table --create-slot"
	j := newJob(t, shopUsers, toMirror)
	j.Env["COPY"] = j.Env["MIRROR"]
	_, crm := j.addCRM(shopUsers)

	j.shop("run", flags).Exits(0, "")
	crm("run", flags).Exits(64, "").Says("job shop", "--table crm_users")
	crm("run", flags+" --resync users").Exits(0, "").Says("taking the table over").Prints("exported 2 rows")
	j.shop("run", flags).Exits(4, "").Says("job crm, which has taken it over")
}

func TestRenamedAndMovedJobKeepsItsMirrors(t *testing.T) {
	j := newJob(t, shopUsers, toMirror)
	j.sync()

	j.Env["SOURCE"] = strings.Replace(j.Env["SOURCE"], "127.0.0.1", "localhost", 1)
	j.write(`tables: "public.*"`, "name: store")
	pasteContaining(j.Workspace, j.run().Exits(64, ""), "--move-to")

	j.source.exec("DELETE FROM users WHERE id = 1")
	j.run().Exits(0, "").Prints("exported 1 row")
	j.compareSnapshots()
}

func TestCursorJobsWithOtherTablesShareADestination(t *testing.T) {
	const flags = "--table {table} --cursor id --lag 0s --mode upsert --create-table --from-tables "
	j := newJob(t, shopUsers, toMirror)
	j.Env["COPY"] = j.Env["MIRROR"]
	_, crm := j.addCRM(shopUsers + "; CREATE TABLE leads (id int PRIMARY KEY); INSERT INTO leads VALUES (1)")

	j.shop("run", flags+"*").Exits(0, "")
	crm("run", flags+"*").Exits(64, "").Says("job shop")
	crm("run", flags+"leads").Exits(0, "").Prints("exported 1 row")
}
