//go:build integration && !slim && unix

package temporal_test

import (
	"fmt"
	"strings"
	"testing"
)

func TestWorkerRunsOnlyAllowedPasswordCommands(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	c.withPostgres()(fmt.Sprintf("INSERT INTO %s VALUES (1, 'a')", c.bucket))
	host := server(t, "CLINKCTL_TEST_BASTION", "bastion")
	user := server(t, "CLINKCTL_TEST_BASTION_USER", "bastion")
	dir := server(t, "CLINKCTL_TEST_BASTION_DIR", "bastion")
	database := strings.Replace(server(t, "CLINKCTL_TEST_POSTGRES_STOCK", "postgres-sink"), "127.0.0.1", "db.invalid", 1)
	from := fmt.Sprintf("postgres://clink@%s/postgres?password_command=env:TOKEN&ssh_host=%s&ssh_user=%s&ssh_key_file=%s/id_ed25519&ssh_known_hosts=%[4]s/known_hosts", database, host, user, dir)
	job := []string{"run", "--from", from, "--from-table", c.bucket, "--to", c.url("out/")}
	c.Env["TOKEN"] = "echo ran >>" + c.Path("log") + "; echo " + password
	c.WriteFile("log", "")

	c.startWorker(0)
	c.clinkctl(append(job, shortLease)...).Exits(64, "").Says("does not allow command:TOKEN")
	if c.ReadFile("log") != "" {
		t.Error("the command has run")
	}
	c.startAllowing(1, fmt.Sprintf("s3://%s,command:TOKEN,postgres://%s,ssh://%s@%s,file:%s/id_ed25519,file:%[5]s/known_hosts", c.bucket, database, user, host, dir))
	c.clinkctl(job...).Exits(0, "").Prints("1 row")
	c.assertNoPasswordStored()
}
