package telemetry

import (
	"cmp"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/command/load"
)

// WriteLoaderMetrics reports a call of a loader beside the job's metrics file, which every run replaces. A
// loader of a destination takes that directory's name for the job's. Failures are only logged.
func WriteLoaderMetrics(e *pipeline.Engine, pattern string, s load.Status, code outcome.Code) {
	job := cmp.Or(s.Job, path.Base(s.Home))
	labels := fmt.Sprintf(`{job="%s",clinkctl_job="%[1]s",loader="%s"}`, labelEscaper.Replace(job), s.Loader)

	var text strings.Builder
	gauge := func(name, help string, value int64) {
		fmt.Fprintf(&text, "# HELP %s %s\n# TYPE %[1]s gauge\n%[1]s%[3]s %[4]d\n", name, help, labels, value)
	}
	timestamp := func(name, help string, at time.Time) {
		if !at.IsZero() {
			gauge(name, help, at.Unix())
		}
	}

	gauge("clinkctl_loader_exit_code", "Exit code of the loader's last call.", int64(code))
	timestamp("clinkctl_loader_timestamp_seconds", "Time at which that call ended.", e.Patience.Now())
	gauge("clinkctl_loader_backlog_exports", "Exports that it has left to load.", int64(s.Backlog))
	gauge("clinkctl_loader_backlog_rows", "Rows of those exports.", s.BacklogRows)
	timestamp("clinkctl_loader_oldest_export_timestamp_seconds", "Start time of the oldest of them. Absent if there is none.", s.Oldest)
	if s.Failure != nil {
		timestamp("clinkctl_loader_last_failure_timestamp_seconds", "Time of the loader's last failure. Absent once it has got past it.", s.Failure.At)
	}

	writeBeside(e, pattern, job, "loader-"+s.Loader, text.String())
}
