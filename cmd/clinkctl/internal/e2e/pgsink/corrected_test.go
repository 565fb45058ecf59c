//go:build integration

package pgsink

import (
	"os"
	"slices"
	"syscall"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

const ordersAndStaging = orders + "INSERT INTO orders VALUES (100); CREATE TABLE staging (LIKE orders);"

// stopAt sends a signal to clinkctl while the matching request is on its way.
func (d *database) stopAt(signal os.Signal, match func([]byte) bool, args ...string) harness.Result {
	d.T.Helper()
	p, action := d.pause(match, args...)
	d.check(p.Cmd.Process.Signal(signal))
	harness.Eventually(d.T, func() (bool, string) { return carries([]byte(p.Err.String()), "stopping"), "the run does not stop" })
	action <- tcpproxy.Forward
	return d.Wait(p)
}

// assertWritable writes to the table as its application would. That fails while a replace has its lock.
func (d *database) assertWritable() { d.T.Helper(); d.sql("UPDATE orders SET name = 'written'") }

func TestCleanStopRollsBackAReplace(t *testing.T) {
	bothServers(t, ordersAndStaging, func(_ *testing.T, d *database, _ bool) {
		d.stopAt(syscall.SIGTERM, after(lastStatement), d.args("orders.csv", "a", "--mode", "replace")...).Exits(3, d.ResumeCommand())
		d.assertWritable()
		d.assertRows(1)

		d.exits(0, "resume")
		d.assertRows(6)
	})
}

// Such a run has its rows only in the transaction, and cannot be resumed without them.
func TestCleanStopAbortsTheReplaceOfASnapshot(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "POSTGRES", ordersAndStaging)
	args := d.args(address("clink", d.server), "a", "--mode", "replace", "--query", "SELECT generate_series(1, 3) AS id")
	d.stopAt(syscall.SIGTERM, after("PREPARE TRANSACTION"), args...).Exits(1, "").Prints("was aborted")
	d.assertWritable()

	d.exits(0, args...)
	d.assertRows(3)
}

// After its decision, a stopped run commits its transaction instead of leaving it prepared.
func TestCleanStopCommitsADecidedReplace(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "POSTGRES", ordersAndStaging)
	d.stopAt(syscall.SIGTERM, beforeDecision(), d.args("orders.csv", "a", "--mode", "replace")...).Exits(3, d.ResumeCommand())
	d.assertWritable()
	d.assertRows(6)
}

func TestCorrectedCommandReleasesTheWrongTable(t *testing.T) {
	bothServers(t, ordersAndStaging, func(_ *testing.T, d *database, _ bool) {
		d.killAt(beforeDecision(), d.args("orders.csv", "a", "--mode", "replace")...)
		wrong := d.Token()
		corrected := d.args("orders.csv", "a", "--mode", "replace")
		corrected[slices.Index(corrected, "--table")+1] = d.schema + ".staging"
		d.exits(0, corrected...).Says("left unfinished")
		d.assertWritable()
		d.assertRows(1)

		d.exits(0, "resume", wrong)
		d.assertRows(6)
	})
}

func TestDecidedLoadIsTakenBack(t *testing.T) {
	bothServers(t, ordersAndStaging, func(_ *testing.T, d *database, _ bool) {
		d.killAt(afterDecision(), d.args("orders.csv", "a", "--mode", "replace")...)
		d.exits(0, "abandon", d.Token()).Prints("nothing was published")
		d.assertWritable()

		d.killAt(afterDecision(), d.args("orders.csv", "a", "--mode", "replace")...)
		d.load(0, "orders.csv", "a").Says("took back")
		d.assertRows(7)
		d.exits(0, "verify", "a")
		d.exits(0, "status", "--check")
	})
}
