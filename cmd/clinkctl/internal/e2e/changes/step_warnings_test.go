//go:build integration

package changes_test

import (
	"strings"
	"testing"
)

func TestStepsWarnOnceAboutADestination(t *testing.T) {
	r := newJobInSteps(t, racedTable, toMySQL).run().Exits(0, "")

	// The test server does not flush its commits.
	warnings := strings.Count(r.Err, "innodb_flush_log_at_trx_commit")
	if stepsOf(r) < 2 || warnings != 1 {
		t.Errorf("%d steps have warned %d times: %s", stepsOf(r), warnings, r.Err)
	}
}
