package cli

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/internal/names/datekey"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/runstate"
)

// keysReport is the outcome of each key of a backfill, in the requested order.
type keysReport struct {
	Committed  []string `json:"committed"`
	Skipped    []string `json:"skipped"` // committed before this command
	Failed     []string `json:"failed"`
	NotStarted []string `json:"not_started"`
	Outdated   []string `json:"outdated,omitempty"` // skipped, since they would overwrite a later key
}

func (b *backfill) outcomes() keysReport {
	keys := keysReport{[]string{}, []string{}, []string{}, []string{}, nil}
	for _, o := range b.keys {
		list := &keys.Committed
		switch r, started := b.own[o.key]; {
		case !started:
			list = &keys.NotStarted
		case r.Code != outcome.Done:
			list = &keys.Failed
		case r.LaterKey != "":
			list = &keys.Outdated
		case r.Already:
			list = &keys.Skipped
		}
		*list = append(*list, o.key)
	}
	return keys
}

// counts formats the number of keys with each outcome.
func (k keysReport) counts() string {
	text := fmt.Sprintf("%d committed, %d already committed, %d failed, %d not started", len(k.Committed), len(k.Skipped), len(k.Failed), len(k.NotStarted))
	if len(k.Outdated) > 0 {
		text += fmt.Sprintf(", %d outdated", len(k.Outdated))
	}
	return text
}

// retryCommand returns the command for the keys that have not succeeded, or "" if there are none.
func (b *backfill) retryCommand() string {
	var left, lost []string
	p := b.first.job.Plan
	for _, o := range b.keys {
		r, started := b.own[o.key]
		if !started || r.Code != outcome.Done {
			left = append(left, o.key)
		}

		needsOverwrite := slices.Equal(r.Next, b.app.engine(b.first.session.state).Exporter().OverwriteKeyCommand(p, o.key, nil))
		if needsOverwrite && r.Code == outcome.NeedsIntervention && !p.Overwrite {
			lost = append(lost, o.key)
		}
	}

	var without []string
	var overwrite shell.Words
	if len(lost) > 0 { // no retry would load them
		left = lost
		without, overwrite = advice.Overwriting(p.CommitCheckpoints)
	}
	if len(left) == 0 {
		return ""
	}

	keys := datekey.FormatList(left)
	if p.CatchUp && len(lost) == 0 { // fixed dates could overwrite a later key
		given, _ := b.cmd.Flags().GetStringArray(keysFlag)
		keys = strings.Join(given, ",")
	}

	given := b.app.jobArguments(b.cmd, p, flagsExcept(b.cmd.Flags(), keysFlag, "key")...)
	return given.Without(without...).Run().With("--keys=%s %s %s", keys, overwrite, b.first.session.state.flags).String()
}

// printKey prints the results of one key as it ends. A skipped key is only counted.
func (b *backfill) printKey(results []outcome.Result) {
	a := b.app
	var text strings.Builder
	for _, r := range results {
		if b.willRestart(r) {
			continue
		}

		a.printErrors([]outcome.Result{r})
		a.printNext(a.next)
		a.next = ""
		if r.Outcome == runstate.Done && r.Code == outcome.Done && !r.Already && (!a.quiet || r.Rejected > 0) {
			a.summarize(&text, r)
		}
	}
	if !wantsJSON(b.cmd) {
		_ = a.logWriteError(ui.WriteAll(a.streams.Out, text.String())) // always nil
	}
}

// willRestart reports whether r is an interrupted run that could not be resumed, and whose key is still to
// come. The command then exports that key from the start, so there is no failure and nothing to type.
func (b *backfill) willRestart(r outcome.Result) bool {
	_, isStarted := b.own[r.Key]
	isRequested := slices.ContainsFunc(b.keys, func(o keyRequest) bool { return o.key == r.Key })
	isUnresumable := r.Outcome == runstate.Aborted && cause.Cause(r.Reason) == cause.Unresumable
	return isUnresumable && isRequested && !isStarted
}

// printSummary reports every key, and suggests the command for those that are not committed.
func (b *backfill) printSummary() error {
	a := b.app
	keys := b.outcomes()
	name := b.first.job.Plan.Name
	a.exported = len(keys.Committed)+len(keys.Skipped) > 0
	a.next = b.retryCommand()

	byCode := map[outcome.Code][]string{}
	for _, key := range keys.Failed {
		byCode[b.own[key].Code] = append(byCode[b.own[key].Code], key)
	}

	var problems []string
	for _, code := range slices.Sorted(maps.Keys(byCode)) {
		problems = append(problems, fmt.Sprintf("failed with exit code %d: %s", code, datekey.FormatList(byCode[code])))
	}
	if len(keys.NotStarted) > 0 {
		problems = append(problems, fmt.Sprintf("not started (%s): %s", b.stopped, datekey.FormatList(keys.NotStarted)))
	}

	summary := report{Results: append([]outcome.Result{}, b.results...), Code: a.code, Verdict: a.verdict, Error: strings.Join(problems, "; "), Next: a.next, Keys: &keys}
	a.alerts.report = summary
	a.warnOfFindings(b.results)

	var err error
	if wantsJSON(b.cmd) {
		err = a.printReport(summary)
	} else if !a.quiet || a.verdict.State != health.OK {
		line := fmt.Sprintf("%s: %s: %s\n", a.shownName(name), ui.Plural(int64(len(b.keys)), "key", "keys"), keys.counts())
		err = ui.WriteAll(a.streams.Out, strings.TrimPrefix(line, ": ")+a.verdictText())
	}

	for _, problem := range problems {
		a.printError(problem, outcome.Result{Job: name, Code: a.code})
	}
	return a.logWriteError(err)
}
