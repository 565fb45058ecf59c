//go:build integration && long && unix

// Package month_test rehearses a careless month. One database and one inbox feed S3, PostgreSQL tables and
// the DuckDB loader, while commands are repeated, stopped, corrected and killed, and the state is lost. The
// operator repairs nothing, except with commands that a message prints. After every command, the
// destinations are read without clinkctl, and may show no wrong row.
//
// The test's log is the month's terminal session. A seed fixes the data and the order of the mishaps, but
// not the order of a command's concurrent requests.
package month_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

var seed = flag.Uint64("seed", 1, "seed of the data and the mishaps; with an even one, no transaction is prepared")

const days = 30

func TestMain(m *testing.M) { harness.Main(m, nil) }

func TestCarelessMonth(t *testing.T) {
	t.Logf("-seed %d", *seed)
	m := newMonth(t)

	for m.today = 1; m.today <= days; m.today++ {
		t.Logf("======== %s", date(m.today))
		m.trade()

		switch m.today {
		case 4:
			m.deliverCutShort(afterALine)
		case 11:
			m.deliverCutShort(withinALine)
		case 15:
			m.addColumns()
			m.deliver(m.today)
		case 23:
			m.deliverCutShort(withinTheHeader)
		case 5, 12, 24:
			m.deliver(m.today - 1)
			m.deliver(m.today)
		default:
			m.deliver(m.today)
		}

		for _, j := range m.jobs {
			m.runCarelessly(j)
		}

		if m.today == 20 {
			m.redo(1 + m.random.IntN(19))
		}
	}

	m.today = days
	m.catchUp()
	m.assertEverythingHappened()
	m.assertExact(m.feeds...)
	m.assertHealthy()
}

// month is the host of the jobs, with their sources and destinations.
type month struct {
	*harness.Workspace
	*servers
	*upstream
	random *rand.Rand
	today  int
	jobs   []*job
	reader *reader
}

func newMonth(t *testing.T) *month {
	m := &month{Workspace: harness.NewWorkspace(t), random: rand.New(rand.NewPCG(*seed, 0))}
	m.connect()
	m.startReader()
	m.openShop()
	m.installJobs()
	return m
}

// redo corrects a day in the database and in the inbox, and replaces its rows at every destination.
func (m *month) redo(day int) {
	m.T.Logf("-------- %s was wrong, and is redone", date(day))
	m.catchUp()
	m.correct(day)

	// Nothing can notice a change in the database, so the operator has to ask for this.
	m.insist(m.job("orders"), "clinkctl run orders.yaml --overwrite --key "+date(day))

	lake := m.job("payments to the lake")
	refusal := m.expect(exitDecide, m.line(lake))
	dryRun := m.printed(refusal, "for a correction")
	m.expect(0, dryRun).Says("Use --yes")
	m.insist(lake, dryRun+" --yes")

	table := m.job("payments to the table")
	refusal = m.expect(exitDecide, m.line(table))
	m.insist(table, m.printed(refusal, "upsert every row"))
}

// catchUp is a night without mishaps.
func (m *month) catchUp() {
	for _, j := range m.jobs {
		m.finish(j, m.line(j))
	}
}

// assertHealthy checks that no job asks for attention, and that nothing is left that holds a lock.
func (m *month) assertHealthy() {
	const check = "clinkctl status --check --failed-keys"

	// A mistyped command that was refused counts as a failed job until it is dismissed.
	for line := range strings.Lines(m.run(check).Out) {
		if found := abandonCommand.FindStringSubmatch(line); found != nil && strings.Contains(line, "exit code 64") {
			m.expect(0, found[1])
		}
	}

	m.expect(0, check)
	m.expect(0, "clinkctl verify s3://"+m.bucket+"/ --deep")

	if left := m.reports.query("SELECT gid FROM pg_prepared_xacts WHERE database = current_database()"); len(left) > 0 {
		m.T.Errorf("prepared transactions are left: %v", left)
	}
}

func date(day int) string { return fmt.Sprintf("2026-11-%02d", day) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// setting returns a variable that the test's stage has set.
func setting(t *testing.T, name string) string {
	value := os.Getenv("CLINKCTL_TEST_" + name)
	if value == "" {
		t.Skip("needs CLINKCTL_TEST_" + name + "; see scripts/test.d/stages/rehearsal.sh")
	}
	return value
}
