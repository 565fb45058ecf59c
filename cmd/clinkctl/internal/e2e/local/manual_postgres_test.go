//go:build integration

package local_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var needsPostgres = regexp.MustCompile(`\b(SHOP|REPORTS)\b`)

// exampleDatabases gives the role etl two empty databases, in place of those of the previous page.
const exampleDatabases = `
	SELECT pg_terminate_backend(active_pid, 60000) FROM pg_replication_slots WHERE database = 'shop' AND active;
	SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE database = 'shop';
	DROP DATABASE IF EXISTS shop WITH (FORCE);
	DROP DATABASE IF EXISTS reports WITH (FORCE);
	DROP ROLE IF EXISTS etl;
	CREATE ROLE etl LOGIN REPLICATION PASSWORD 'test-secret';
	CREATE DATABASE shop OWNER etl;
	CREATE DATABASE reports OWNER etl;`

// TestDocumentedCommandsWithTools runs the pages that TestDocumentedCommands leaves to this tier.
func TestDocumentedCommandsWithTools(t *testing.T) {
	for _, p := range pagesWithExamples(t, true) {
		t.Run(p.name, func(t *testing.T) {
			// The shell's environment has none of the variables that name the server.
			server, client := os.Getenv("CLINKCTL_TEST_POSTGRES"), os.Getenv("CLINKCTL_TEST_POSTGRES_CLIENT")
			shell := newReaderShell(t)

			if needsPostgres.MatchString(p.commands()) {
				connectExampleDatabases(t, shell, server, client)
			}
			runExamples(t, p, shell)
		})
	}
}

// connectExampleDatabases does what docs/tutorial.md asks of the reader: SHOP names a database
// with the sample tables, and REPORTS an empty one.
func connectExampleDatabases(t *testing.T, shell *readerShell, server, client string) {
	if server == "" {
		t.Skip("needs PostgreSQL; run scripts/test cli")
	}

	create := exec.Command(client, "-X", "-v", "ON_ERROR_STOP=1", "postgres://clink:test-secret@"+server+"/postgres")
	create.Stdin = strings.NewReader(exampleDatabases)
	if output, err := create.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}

	script := fmt.Sprintf(`PATH=$PATH:'%[1]s'
		export SHOP=postgres://etl:test-secret@%[2]s/shop REPORTS=postgres://etl:test-secret@%[2]s/reports
		psql "$SHOP" -v ON_ERROR_STOP=1 -f configs/data/shop-postgres.sql
	`, filepath.Dir(client), server)
	if output, code := shell.runScript(t, script); code != 0 {
		t.Fatalf("exit code %d\n%s", code, output)
	}
	shell.aliases = append(shell.aliases, server, "db:5432")
}
