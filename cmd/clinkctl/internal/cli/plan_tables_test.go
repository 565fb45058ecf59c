package cli

import (
	"database/sql"
	"testing"
)

func TestDryRunsWarnOfAMissingTable(t *testing.T) {
	run := nightly(t, nil)
	db, err := sql.Open("sqlite", "app.db")
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()

	const job = "run --name j --from sqlite:app.db --from-tables * --to out/{table}/{key}/ "
	if _, err := db.Exec("CREATE TABLE kept (id INTEGER); CREATE TABLE gone (id INTEGER)"); err != nil {
		t.Fatal(err)
	}
	run(0, job+"--key a")

	if _, err := db.Exec("DROP TABLE gone"); err != nil {
		t.Fatal(err)
	}
	run(0, job+"--dry-run --key b", "no longer has table gone")
	run(0, job+"--dry-run --keys b,c --set on_existing=add", "no longer has table gone")
}
