package databases

import (
	"strings"
	"testing"
)

func TestSQLiteRerun(t *testing.T) { testRerun(t, newSQLite(t), nil) }

// testRerun kills an export while it reads, and pastes the command that resume prints into a shell in
// another directory. secrets are the variables that replace a password in the URL.
func testRerun(t *testing.T, db *database, secrets map[string]string) {
	db.fill(10)
	db.exports++
	db.Env["FAULTS"] = "prepare@2=kill"
	db.Wait(db.Start("sh", "-c", `cd "$0" && exec clinkctl-faulty run "$@"`, db.Dir, "--from", db.url, "--to", "out1", "--format", "ndjson",
		"--query", "SELECT id, name\nFROM t -- it's all rows\nWHERE name <> {key}", "--key", "2026-01-01", "--checkpoint-rows", "3"))
	said := db.call(1, "resume").Err
	_, command, found := strings.Cut(said, "\nnext: ")
	if !found {
		t.Fatalf("resume suggests no command: %s", said)
	}
	stored := db.glob(db.Path("state/*/*/journal")) + db.glob(db.Path("state/*/*/progress.json"))
	for name, secret := range secrets {
		db.Env[name] = secret
		if strings.Contains(said+stored, secret) {
			t.Errorf("the password is printed or stored:\n%s%s", said, stored)
		}
	}
	db.Wait(db.Start("bash", "-c", command)).Exits(0, "").Prints("2026-01-01: exported 10 rows")
	equal(t, strings.Count(db.published(), `"id"`), 10)
}
