package telemetry

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

func TestExposition(t *testing.T) {
	at := time.Unix(1796002200, 0)
	got := exposition([]jobMetrics{
		{job: "orders", last: outcome.Result{Rows: 1204331, Bytes: 98123456}, took: 72500 * time.Millisecond, success: at, losses: 1, missed: 7, rejected: 4},
		{job: "invoices", code: outcome.Incomplete, pending: 2, failing: 1, oldest: at, findings: []health.Finding{{Job: "invoices", Kind: health.MissingKey}}},
	})
	want := `# HELP clinkctl_exit_code Exit code of the last command that worked on the job.
# TYPE clinkctl_exit_code gauge
clinkctl_exit_code{job="orders",clinkctl_job="orders"} 0
clinkctl_exit_code{job="invoices",clinkctl_job="invoices"} 3
# HELP clinkctl_failing Sets of the job's variable values whose latest attempt failed.
# TYPE clinkctl_failing gauge
clinkctl_failing{job="orders",clinkctl_job="orders"} 0
clinkctl_failing{job="invoices",clinkctl_job="invoices"} 1
# HELP clinkctl_losses Known losses of a cursor job that are neither repaired nor accepted.
# TYPE clinkctl_losses gauge
clinkctl_losses{job="orders",clinkctl_job="orders"} 1
clinkctl_losses{job="invoices",clinkctl_job="invoices"} 0
# HELP clinkctl_missed_rows Rows that those losses are known to comprise.
# TYPE clinkctl_missed_rows gauge
clinkctl_missed_rows{job="orders",clinkctl_job="orders"} 7
clinkctl_missed_rows{job="invoices",clinkctl_job="invoices"} 0
# HELP clinkctl_duration_seconds Duration of that command.
# TYPE clinkctl_duration_seconds gauge
clinkctl_duration_seconds{job="orders",clinkctl_job="orders"} 72.5
clinkctl_duration_seconds{job="invoices",clinkctl_job="invoices"} 0
# HELP clinkctl_rows Rows of the job's last run.
# TYPE clinkctl_rows gauge
clinkctl_rows{job="orders",clinkctl_job="orders"} 1204331
clinkctl_rows{job="invoices",clinkctl_job="invoices"} 0
# HELP clinkctl_rejected_rows Rows that the last command rejected.
# TYPE clinkctl_rejected_rows gauge
clinkctl_rejected_rows{job="orders",clinkctl_job="orders"} 4
clinkctl_rejected_rows{job="invoices",clinkctl_job="invoices"} 0
# HELP clinkctl_bytes Bytes written by the job's last run, at all destinations.
# TYPE clinkctl_bytes gauge
clinkctl_bytes{job="orders",clinkctl_job="orders"} 98123456
clinkctl_bytes{job="invoices",clinkctl_job="invoices"} 0
# HELP clinkctl_pending_artifacts Unpublished files of the job's incomplete runs.
# TYPE clinkctl_pending_artifacts gauge
clinkctl_pending_artifacts{job="orders",clinkctl_job="orders"} 0
clinkctl_pending_artifacts{job="invoices",clinkctl_job="invoices"} 2
# HELP clinkctl_oldest_open_run_timestamp_seconds Start time of the job's oldest incomplete run. Absent if there is none.
# TYPE clinkctl_oldest_open_run_timestamp_seconds gauge
clinkctl_oldest_open_run_timestamp_seconds{job="invoices",clinkctl_job="invoices"} 1796002200
# HELP clinkctl_last_success_timestamp_seconds Time of the job's last commit.
# TYPE clinkctl_last_success_timestamp_seconds gauge
clinkctl_last_success_timestamp_seconds{job="orders",clinkctl_job="orders"} 1796002200
# HELP clinkctl_findings Findings in the job's verdict, by kind.
# TYPE clinkctl_findings gauge
`
	for _, job := range []string{"orders", "invoices"} {
		for _, kind := range health.Kinds() {
			count := 0
			if job == "invoices" && kind == health.MissingKey {
				count = 1
			}
			want += fmt.Sprintf("clinkctl_findings{job=%q,clinkctl_job=%[1]q,kind=%q} %d\n", job, kind, count)
		}
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

// A failed run keeps the last success time, even if the journals are gone.
func TestMetricsOutliveTheState(t *testing.T) {
	dir := t.TempDir()
	name := filepath.Join(dir, "orders.prom")
	line := samplePrefix(lastSuccess, "orders") + "1796002200\n"
	older := lastSuccess + `{job="orders"} 1796002200` + "\n" // without clinkctl_job
	if err := os.WriteFile(name, []byte(older), 0o600); err != nil {
		t.Fatal(err)
	}
	var log bytes.Buffer
	e := &pipeline.Engine{FS: vfs.OS(), State: filepath.Join(dir, "state"), Log: slog.New(slog.NewTextHandler(&log, nil))}
	e.Patience.Now = func() time.Time { return time.Unix(1796002200, 0) }
	WriteMetrics(e, filepath.Join(dir, "{job}.prom"), Command{Results: []outcome.Result{{Job: "orders", Code: outcome.Unavailable}}, Took: time.Second})
	text, err := os.ReadFile(name)
	if err != nil || !strings.Contains(string(text), line) || !strings.Contains(string(text), `clinkctl_exit_code{job="orders",clinkctl_job="orders"} 1`) || log.Len() > 0 {
		t.Errorf("%v, %s: %s", err, log.String(), text)
	}
	if names, err := os.ReadDir(dir); err != nil || len(names) != 1 {
		t.Errorf("there are %v, %v", names, err)
	}
	WriteMetrics(e, filepath.Join(dir, "none", "x.prom"), Command{Results: []outcome.Result{{Job: "orders"}}, Took: time.Second})
	if !strings.Contains(log.String(), "cannot write all metrics") {
		t.Errorf("that they cannot be written is not told: %s", log.String())
	}
}
