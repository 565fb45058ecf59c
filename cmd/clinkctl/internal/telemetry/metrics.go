package telemetry

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/status"
	"github.com/clinkctl/clinkctl/internal/atomicfile"
	"github.com/clinkctl/clinkctl/internal/clockskew"
	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
)

// jobMetrics holds one job's values for --metrics-file.
type jobMetrics struct {
	job             string
	last            outcome.Result // the command's last result
	code            outcome.Code
	took            time.Duration
	pending         int
	failing         int       // sets of variable values whose latest attempt failed
	losses, missed  int64     // of a cursor job: its known losses, and their rows as far as counted
	oldest, success time.Time // zero if there is none
	expires         time.Time
	findings, open  []health.Finding // of the command, and of all the job's variable values
	rejected        int64
	failedChecks    string // their texts, without any value
}

// lastSuccess is carried over from the previous metrics file, so it survives loss of the state.
const lastSuccess = "clinkctl_last_success_timestamp_seconds"

// families lists the metrics, all gauges. An absent value produces no sample.
var families = []struct {
	name, help string
	value      func(m jobMetrics) (v float64, ok bool)
}{
	{"clinkctl_exit_code", "Exit code of the last command that worked on the job.", func(m jobMetrics) (float64, bool) { return float64(m.code), true }},
	{"clinkctl_failing", "Sets of the job's variable values whose latest attempt failed.", func(m jobMetrics) (float64, bool) { return float64(m.failing), true }},
	{"clinkctl_losses", "Known losses of a cursor job that are neither repaired nor accepted.", func(m jobMetrics) (float64, bool) { return float64(m.losses), true }},
	{"clinkctl_missed_rows", "Rows that those losses are known to comprise.", func(m jobMetrics) (float64, bool) { return float64(m.missed), true }},
	{"clinkctl_held_back_rows", "Committed rows that the last command left for a later run. Absent if there were none.",
		func(m jobMetrics) (float64, bool) { return heldRows(m.last) }},
	{"clinkctl_log_retained_bytes", "Log that the source of a change capture job kept for it when that command ended.",
		func(m jobMetrics) (float64, bool) { return retainedLog(m.last) }},
	{"clinkctl_log_margin_bytes", "Log that the source could still write before it drops the job's slot. Absent if there is no limit.",
		func(m jobMetrics) (float64, bool) { return logMargin(m.last) }},
	{"clinkctl_log_expiry_timestamp_seconds", "Time from which a MySQL source may purge the job's position. Absent if it states no limit.",
		func(m jobMetrics) (float64, bool) { return logExpiry(m.last) }},
	{"clinkctl_duration_seconds", "Duration of that command.", func(m jobMetrics) (float64, bool) { return m.took.Seconds(), true }},
	{"clinkctl_rows", "Rows of the job's last run.", func(m jobMetrics) (float64, bool) { return float64(m.last.Rows), true }},
	{"clinkctl_rejected_rows", "Rows that the last command rejected.", func(m jobMetrics) (float64, bool) { return float64(m.rejected), true }},
	{"clinkctl_bytes", "Bytes written by the job's last run, at all destinations.", func(m jobMetrics) (float64, bool) { return float64(m.last.Bytes), true }},
	{"clinkctl_pending_artifacts", "Unpublished files of the job's incomplete runs.", func(m jobMetrics) (float64, bool) { return float64(m.pending), true }},
	{"clinkctl_oldest_open_run_timestamp_seconds", "Start time of the job's oldest incomplete run. Absent if there is none.",
		func(m jobMetrics) (float64, bool) { return seconds(m.oldest) }},
	{"clinkctl_pending_expiry_timestamp_seconds", "Time from which a destination may delete unpublished files. Absent if there is no limit.",
		func(m jobMetrics) (float64, bool) { return seconds(m.expires) }},
	{lastSuccess, "Time of the job's last commit.", func(m jobMetrics) (float64, bool) { return seconds(m.success) }},
}

func seconds(t time.Time) (float64, bool) { return float64(t.Unix()), !t.IsZero() }

func heldRows(r outcome.Result) (float64, bool) {
	if r.Held == nil {
		return 0, false
	}
	return float64(r.Held.Rows), r.Held.Rows > 0
}

func retainedLog(r outcome.Result) (float64, bool) {
	if r.Log == nil {
		return 0, false
	}
	return float64(r.Log.Retained), true
}

func logExpiry(r outcome.Result) (float64, bool) {
	if r.Log == nil || r.Log.Retention == nil {
		return 0, false
	}
	return seconds(r.Log.Retention.Expires)
}

func logMargin(r outcome.Result) (float64, bool) {
	if r.Log == nil || r.Log.Margin == nil {
		return 0, r.Log != nil && r.Log.Lost
	}
	return float64(*r.Log.Margin), true
}

// exposition renders the Prometheus text format, version 0.0.4.
func exposition(jobs []jobMetrics) string {
	var text strings.Builder
	for _, f := range families {
		var lines strings.Builder
		for _, m := range jobs {
			if v, ok := f.value(m); ok {
				fmt.Fprintf(&lines, "%s%s\n", samplePrefix(f.name, m.job), strconv.FormatFloat(v, 'f', -1, 64))
			}
		}
		if lines.Len() > 0 {
			fmt.Fprintf(&text, "# HELP %s %s\n# TYPE %s gauge\n%s", f.name, f.help, f.name, lines.String())
		}
	}
	text.WriteString(failedCheckSamples(jobs))
	fmt.Fprintf(&text, "# HELP %s Findings in the job's verdict, by kind.\n# TYPE %[1]s gauge\n", findingsGauge)
	for _, m := range jobs {
		text.WriteString(findingSamples(findingsGauge, m.job, m.findings, m.open))
	}
	return text.String()
}

const failedChecksGauge = "clinkctl_failed_checks"

// failedCheckSamples renders a sample for each job whose checks have failed, or "" if there is none.
func failedCheckSamples(jobs []jobMetrics) string {
	var lines strings.Builder
	for _, m := range jobs {
		if m.failedChecks != "" {
			prefix := strings.TrimSuffix(samplePrefix(failedChecksGauge, m.job), "} ")
			fmt.Fprintf(&lines, "%s,checks=\"%s\"} 1\n", prefix, labelEscaper.Replace(m.failedChecks))
		}
	}
	if lines.Len() == 0 {
		return ""
	}
	return fmt.Sprintf("# HELP %s The checks that have failed in the last command. Absent if none has.\n# TYPE %[1]s gauge\n%s", failedChecksGauge, lines.String())
}

const findingsGauge = "clinkctl_findings"

// findingSamples renders a sample for every kind. A job with variables may have more open findings than one command.
func findingSamples(name, job string, findings, open []health.Finding) string {
	var text strings.Builder
	prefix := strings.TrimSuffix(samplePrefix(name, job), "} ")
	for _, kind := range health.Kinds() {
		fmt.Fprintf(&text, "%s,kind=%q} %d\n", prefix, kind, max(health.Count(findings, job, kind), health.Count(open, job, kind)))
	}
	return text.String()
}

// samplePrefix returns a sample's name and labels. Prometheus renames a scraped job label to
// exported_job by default, so clinkctl_job repeats it. Job names need no escaping.
func samplePrefix(name, job string) string {
	return fmt.Sprintf("%s{job=%q,clinkctl_job=%q} ", name, job, job)
}

// Command is how a command has ended.
type Command struct {
	Results []outcome.Result
	Codes   map[string]outcome.Code // the exit codes of the jobs whose results have none
	Verdict health.Verdict
	Took    time.Duration
}

// WriteMetrics replaces the metrics files of a command's jobs, whose state e reads if it has one. pattern
// is the file name, which may contain {job}. Failures are only logged.
func WriteMetrics(e *pipeline.Engine, pattern string, c Command) {
	files := map[string][]jobMetrics{}
	for _, r := range c.Results {
		if r.Job == "" {
			continue // unknown job or run
		}
		name := strings.ReplaceAll(pattern, "{job}", r.Job)
		i := slices.IndexFunc(files[name], func(m jobMetrics) bool { return m.job == r.Job })
		if i < 0 {
			i = len(files[name])
			files[name] = append(files[name], jobMetrics{job: r.Job, took: c.Took, findings: c.Verdict.Findings, rejected: c.Verdict.Rejected})
		}
		m := &files[name][i]
		m.last, m.code = r, outcome.Worst(m.code, r.Code)
		m.failedChecks = cmp.Or(cause.FailedCheck.DetailIn(string(r.Reason)), m.failedChecks)
	}
	for name, jobs := range files {
		if info, err := os.Stat(name); err == nil && !info.Mode().IsRegular() {
			message.Warnf("not_recorded", "metrics not written: not a regular file").Log(e.Log, "file", name)
			continue
		}
		before, err := os.ReadFile(name)
		if errors.Is(err, os.ErrNotExist) {
			err = nil
		} else if err == nil && len(before) > 0 && !strings.HasPrefix(strings.TrimPrefix(string(before), "# HELP "), "clinkctl_") {
			message.Warnf("not_recorded", "metrics not written: the file exists and is not a clinkctl metrics file").
				Log(e.Log, "file", name)
			continue
		}
		for i := range jobs {
			jobs[i].code = cmp.Or(jobs[i].code, c.Codes[jobs[i].job])
			err = errors.Join(err, jobs[i].addState(e, string(before)))
		}
		if err = errors.Join(err, atomicfile.Write(name, exposition(jobs))); err != nil {
			message.Warnf("not_recorded", "cannot write all metrics").Log(e.Log, "file", name, "error", err)
		}
	}
}

// addState adds the values that come from the job's journals and from the previous file, before.
func (m *jobMetrics) addState(e *pipeline.Engine, before string) error {
	for line := range strings.Lines(before) {
		// Match on job alone: files written by older versions have no other label.
		if strings.HasPrefix(line, fmt.Sprintf("%s{job=%q", lastSuccess, m.job)) {
			_, value, _ := strings.Cut(line, "} ")
			at, err := strconv.ParseFloat(strings.TrimSpace(value), 64)
			if err == nil && !clockskew.InFuture(time.Unix(int64(at), 0), e.Patience.Now()) {
				m.success = time.Unix(int64(at), 0)
			}
		}
	}
	if m.last.UpToDate && !m.last.Blocked() {
		m.success = e.Patience.Now()
	}
	if e.FS == nil {
		return nil
	}
	listed, err := status.List(e, status.Query{Names: []string{m.job}, All: true, Health: true})
	m.expires, m.open = status.FirstToExpire(listed.Runs).Expires, listed.Findings()
	failing := map[string]bool{}
	for _, r := range listed.Runs {
		if r.LastSuccess().After(m.success) {
			m.success = r.LastSuccess()
		}
		for _, loss := range r.Losses {
			m.losses, m.missed = m.losses+1, m.missed+loss.Rows
		}
		if r.Finished() {
			if r.Code != outcome.Done && len(r.Losses) == 0 {
				failing[fmt.Sprint(r.Variables)] = true
			}
			continue
		}
		m.pending += r.Pending
		if m.oldest.IsZero() || r.Began.Before(m.oldest) {
			m.oldest = r.Began
		}
	}
	m.failing = len(failing)
	return err
}
