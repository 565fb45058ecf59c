//go:build integration && long && linux

// Package rehearsal_test runs jobs as production does: on 300 tables, one of them large, behind a slow
// network, with restricted roles and a small disk. An application writes and migrates meanwhile, and the
// job's host is lost several times. Nothing but the crontab's command is run, and the rows must be right.
package rehearsal_test

import (
	"flag"
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

var (
	seed           = flag.Uint64("seed", 1, "seed of the application and of the faults")
	megabytes      = flag.Int("megabytes", 2000, "size of the large table; the host's disk and the job's steps are scaled with it")
	networkTimeout = flag.String("network-timeout", "", "the job's network_timeout, to shorten the wait for a lost host's sessions")
)

const (
	smallTables = 299
	roundTrip   = 30 * time.Millisecond
)

func TestMain(m *testing.M) { harness.Main(m, nil) }

// scaled converts a size that suits a table of 2 GB to one for the table that -megabytes selects.
func scaled(bytes int) int { return bytes / 2000 * *megabytes }

// largeBytes returns a fraction of the large table's size, at random between two percentages.
func largeBytes(random *rand.Rand, from, to int) int {
	return *megabytes * 10_000 * (from + random.IntN(to-from))
}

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
