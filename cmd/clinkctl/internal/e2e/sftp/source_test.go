//go:build integration

package sftp_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/sftptest"
)

// writeCollector writes a job that reads from the partner into a local directory.
func (p *partner) writeCollector(url string) {
	p.WriteFile("job.yaml", fmt.Sprintf("name: collect\nsource: {path: %q, %s}\nsinks: [{to: %q, format: csv}]\n", url, p.options(), p.Path("lake")))
}

func (p *partner) assertLake(want string) {
	p.T.Helper()
	names, err := filepath.Glob(p.Path("lake/sub*"))
	must(p.T, err)
	var got []string
	for _, name := range names {
		got = slices.AppendSeq(got, strings.Lines(strings.TrimPrefix(p.ReadFile("lake/"+filepath.Base(name)), harness.Header)))
	}
	slices.Sort(got)
	if !slices.Equal(got, slices.Sorted(strings.Lines(want))) {
		p.T.Errorf("the lake has %d rows, want %d", len(got), strings.Count(want, "\n"))
	}
}

func TestIncrementalSource(t *testing.T) {
	for _, server := range []string{"OPENSSH", "RCLONE"} {
		t.Run(server, func(t *testing.T) {
			t.Parallel()
			p := newPartner(t, server, "", false)
			p.writeCollector(p.URL + "/outbox/*.csv")
			run := func() harness.Result { return p.call("run", p.job, "--incremental", "files") }
			p.Write("outbox/a.csv", harness.Header+"1,a\n")
			p.Write("outbox/.b.csv", harness.Header+"2,")
			run().Exits(0, "")
			must(t, os.Remove(p.Local+"/outbox/a.csv"))
			p.Write("outbox/b.csv", harness.Header+"2,b\n")
			p.LoseState()
			run().Exits(0, "")
			run().Exits(0, "")
			p.assertLake("1,a\n2,b\n")

			p.Write("outbox/b.csv", harness.Header+"3,c\n")
			must(t, os.Chtimes(p.Local+"/outbox/b.csv", time.Time{}, time.Now().Add(-time.Hour)))
			if r := run(); r.Code != 4 {
				t.Errorf("a changed file gave exit %d: %s", r.Code, r.Err)
			}
		})
	}
}

func TestSourceSurvivesDroppedConnections(t *testing.T) {
	t.Parallel()
	p := newPartner(t, "OPENSSH", "", false)
	p.WriteSource(6000, 6000, 1000)
	p.Write("big.csv", p.ReadFile("orders.csv"))
	p.writeCollector(strings.Split(p.URL, "/~/")[0] + p.Local + "/big.csv")
	var reads atomic.Int64
	p.Call(intercepting(func(r sftptest.Request, send func() error) error {
		if reading := r[4] == 5; reading && reads.Add(1)%19 == 1 {
			return errDropped
		}
		return send()
	}), "run", p.job).Exits(0, "")
	p.assertLake(strings.Join(p.Rows, ""))
}

func TestParquetRoundTrip(t *testing.T) {
	t.Parallel()
	p := newPartner(t, "OPENSSH", "out/", false)
	p.run("1", "--format", "parquet").Exits(0, "")
	p.Verify(p.job, "--deep")
	p.writeCollector(p.URL + "/out/*.parquet")
	p.run("1").Exits(0, "")
	p.assertLake(strings.Join(p.Rows, ""))
}
