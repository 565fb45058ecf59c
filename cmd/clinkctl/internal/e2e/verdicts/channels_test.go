//go:build integration

package verdicts_test

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/health"
)

var update = flag.Bool("update", false, "regenerate the table in docs/operations/monitoring.md")

// codes are the exit codes of run, status --check and verify for a finding.
type codes struct{ run, check, verify int }

func (s scenario) codes(policy string) codes {
	switch {
	case s.kind == health.Error:
		return codes{64, 1, 64}
	case s.kind == health.Difference, s.onlyVerify && policy == "fail":
		return codes{0, 0, 4}
	case policy == "fail":
		return codes{4, 4, 4}
	case s.kind == health.PostponedTable, s.kind == health.UnfinishedCopy:
		return codes{4, 4, 0}
	case s.kind == health.MissedRows:
		return codes{0, 4, 0}
	case s.kind == health.LostExport: // verify finds the loss itself
		return codes{0, 0, 4}
	}
	return codes{}
}

// failing lists the commands whose exit code is not 0, for the manual.
func (c codes) failing() string {
	var commands []string
	if c.run != 0 {
		commands = append(commands, "`run`")
	}
	if c.check != 0 {
		commands = append(commands, "`status --check`")
	}
	if c.verify != 0 {
		commands = append(commands, "`verify`")
	}
	return cmp.Or(strings.Join(commands, ", "), "-")
}

func TestEveryKindInEveryChannel(t *testing.T) {
	for _, s := range scenarios {
		for name, way := range map[string]wayOut{"repair": s.repair, "accept": s.accept} {
			if way.take == nil {
				continue
			}
			t.Run(string(s.kind)+"/"+name, func(t *testing.T) {
				t.Parallel()
				j := newJob(t)
				s.setUp(j)
				j.assertHealthy()
				s.cause(j)
				j.policy = map[string]string{"repair": "warn", "accept": "fail"}[name]
				j.assertReported(s)
				if s.isFoundAgain {
					j.LoseState()
				}
				j.policy = "fail"
				j.assertReported(s)
				way.take(j)
				j.assertHealthy()
			})
		}
	}
}

func (j *job) assertHealthy() {
	j.T.Helper()
	night := j.night("--quiet")
	if got := <-j.alerts; got.setting != "success" || verdictIn(j.T, string(got.body)).State != health.OK {
		j.T.Errorf("the %s alert of a healthy job is %s", got.setting, got.body)
	}
	for _, r := range []harness.Result{night, j.call("status", "--check", "--quiet", "--failed-keys", j.file), j.call("status", "--check", "--quiet", "shop")} {
		if r.Code != 0 || r.Out != "" {
			j.T.Fatalf("%q of a healthy job: exit %d: %s%s", r.Args, r.Code, r.Out, r.Err)
		}
	}
	j.assertGauges("shop.prom", "clinkctl_", "", 0)
}

func (j *job) assertReported(s scenario) {
	j.T.Helper()
	want := s.codes(j.policy)
	verify := []string{"verify", j.file}
	if s.onlyVerify {
		verify = append(verify, "--source", "--metrics-file", j.Path("shop.prom"))
	} else {
		j.assertRunReports(s, want)
	}
	j.assertText(s, j.call(append(verify, "--quiet")...), want.verify)
	j.assertVerdict(s, j.call(append(verify, "--json")...).Out)
	if s.onlyVerify {
		j.assertGauges("shop.verify.prom", "clinkctl_verify_", s.kind, want.verify)
	}
	if !s.onlyVerify && s.kind != health.Error {
		j.remedy = j.assertVerdict(s, j.call("status", "shop", "--json").Out).Remedy
	}
}

func (j *job) assertRunReports(s scenario, want codes) {
	j.T.Helper()
	j.assertVerdict(s, j.night("--json").Out)
	j.assertText(s, j.night("--quiet"), want.run)
	j.assertAlert(s, <-j.alerts, want.run)
	j.assertGauges("shop.prom", "clinkctl_", s.kind, want.run)
	names := []string{"shop", j.file}
	if s.kind == health.Error { // its file is invalid
		names = names[:1]
	}
	for _, name := range names {
		j.assertText(s, j.call("status", "--check", "--quiet", name), want.check)
		j.assertText(s, j.call("status", name), 0)
		j.assertVerdict(s, j.call("status", "--check", "--json", name).Out)
	}
}

func (j *job) assertText(s scenario, r harness.Result, code int) {
	j.T.Helper()
	text, word := r.Out, "incomplete"
	if s.kind.IsFailure() {
		text, word = r.Out+r.Err, ""
	}
	if r.Code != code || !strings.Contains(text, word) || !strings.Contains(text, s.subject) {
		j.T.Errorf("%q with %s: exit %d, want %d and %q: %s%s", r.Args, j.policy, r.Code, code, s.subject, r.Out, r.Err)
	}
}

// assertVerdict returns the scenario's finding in a JSON report.
func (j *job) assertVerdict(s scenario, report string) health.Finding {
	j.T.Helper()
	v := verdictIn(j.T, report)
	i := slices.IndexFunc(v.Findings, func(f health.Finding) bool { return f.Kind == s.kind })
	if i < 0 || v.State != health.Of(v.Findings...).State || v.Findings[i].Count < 1 || !strings.Contains(v.Findings[i].Job+v.Findings[i].Brief(), s.subject) {
		j.T.Fatalf("want a finding %s about %s in %s", s.kind, s.subject, report)
	}
	return v.Findings[i]
}

func (j *job) assertAlert(s scenario, got alert, code int) {
	j.T.Helper()
	f := j.assertVerdict(s, string(got.body))
	var body struct{ Text string }
	must(j.T, json.Unmarshal(got.body, &body))
	first, _, _ := strings.Cut(body.Text, "\n")
	if (got.setting == "success") != (code == 0) || !strings.Contains(first, f.Brief()) || strings.Contains(first, "succeeded") {
		j.T.Errorf("the %s alert for exit code %d starts with %q, want %q", got.setting, code, first, f.Brief())
	}
	for _, value := range []string{"77777", "88888", "test-secret"} {
		if strings.Contains(string(got.body), value) {
			j.T.Errorf("the alert has %s: %s", value, got.body)
		}
	}
}

func (j *job) assertGauges(file, prefix string, found health.Kind, code int) {
	j.T.Helper()
	const labels = `{job="shop",clinkctl_job="shop"`
	want := []string{fmt.Sprintf("%sexit_code%s} %d\n", prefix, labels, code)}
	for _, kind := range health.Kinds() {
		want = append(want, fmt.Sprintf("%sfindings%s,kind=%q} %d\n", prefix, labels, kind, map[bool]int{true: 1}[kind == found]))
	}
	for _, sample := range want {
		if !strings.Contains(j.ReadFile(file), sample) {
			j.T.Errorf("%s lacks %s%s", file, sample, j.ReadFile(file))
			return
		}
	}
}

func TestManualListsEveryKind(t *testing.T) {
	const page, header = "../../../../../docs/operations/monitoring.md", "| Kind | Meaning | Repair | Accept | Fails even with `warn` |\n"
	table := header + "|---|---|---|---|---|\n"
	var kinds []health.Kind
	for _, s := range scenarios {
		kinds = append(kinds, s.kind)
		table += fmt.Sprintf("| `%s` | %s | %s | %s | %s |\n", s.kind, s.meaning, s.repair.text, cmp.Or(s.accept.text, "-"), s.codes("warn").failing())
	}
	if !slices.Equal(kinds, health.Kinds()) {
		t.Errorf("the scenarios cover %q, want %q", kinds, health.Kinds())
	}
	text, err := os.ReadFile(page)
	must(t, err)
	before, rest, found := strings.Cut(string(text), header)
	_, after, _ := strings.Cut(rest, "\n\n")
	switch want := before + table + "\n" + after; {
	case !found:
		t.Errorf("%s has no table with the header %s", page, header)
	case *update:
		must(t, os.WriteFile(page, []byte(want), 0o644))
	case want != string(text):
		t.Errorf("%s is out of date; run go test -tags integration ./cmd/clinkctl/internal/e2e/verdicts -run Manual -update", page)
	}
}
