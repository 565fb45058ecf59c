package cli

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/names/datekey"
	"github.com/clinkctl/clinkctl/pipeline"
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
		case r.Code != pipeline.Done:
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
		if !started || r.Code != pipeline.Done {
			left = append(left, o.key)
		}
		// The command ends with the state flags of the process that ran the key.
		needsOverwrite := strings.HasPrefix(r.Next, "clinkctl "+b.app.wiring.Job.Overwrite(o.key, p.CommitCheckpoints))
		if needsOverwrite && r.Code == pipeline.NeedsIntervention && !p.Overwrite {
			lost = append(lost, o.key)
		}
	}
	var without []string
	var overwrite string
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
	arguments := b.app.jobArguments(b.cmd, p, without, flagsExcept(b.cmd.Flags(), keysFlag, "key")...)
	return fmt.Sprintf("clinkctl run %s --keys=%s%s%s", arguments, ui.ShellQuote(keys), overwrite, b.first.session.state.flags)
}

// printKey prints the results of one key as it ends. A skipped key is only counted.
func (b *backfill) printKey(results []pipeline.Result) {
	a := b.app
	var text strings.Builder
	for _, r := range results {
		a.printErrors([]pipeline.Result{r})
		a.printNext(a.next)
		a.next = ""
		if r.Outcome == runstate.Done && r.Code == pipeline.Done && !r.Already && (!a.quiet || r.Rejected > 0) {
			summarize(&text, r, a.detailed())
		}
	}
	if !wantsJSON(b.cmd) {
		_ = a.logWriteError(ui.WriteAll(a.streams.Out, text.String())) // always nil
	}
}

// printSummary reports every key, and suggests the command for those that are not committed.
func (b *backfill) printSummary() error {
	a := b.app
	keys := b.outcomes()
	name := b.first.job.Plan.Name
	a.exported, a.next = len(keys.Committed)+len(keys.Skipped) > 0, b.retryCommand()
	byCode := map[pipeline.Code][]string{}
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
	summary := report{Results: append([]pipeline.Result{}, b.results...), Code: a.code, Verdict: a.verdict, Error: strings.Join(problems, "; "), Next: a.next, Keys: &keys}
	a.alerts.report = summary
	a.warnOfFindings(b.results)
	var err error
	if wantsJSON(b.cmd) {
		err = a.printJSON(summary)
	} else if !a.quiet || a.verdict.State != health.OK {
		err = ui.WriteAll(a.streams.Out, fmt.Sprintf("%s: %s: %s\n", name, ui.Plural(int64(len(b.keys)), "key", "keys"), keys.counts())+a.verdictText())
	}
	for _, problem := range problems {
		a.printError(problem, pipeline.Result{Job: name, Code: a.code})
	}
	return a.logWriteError(err)
}

// keyPlan is what --dry-run reports for one key.
type keyPlan struct {
	Key      string        `json:"key"`
	Does     string        `json:"does,omitempty"` // as in planReport
	Warnings []string      `json:"warnings,omitempty"`
	Code     pipeline.Code `json:"code"`
	Error    string        `json:"error,omitempty"`

	Interrupted []pipeline.InterruptedRun `json:"interrupted,omitempty"` // each is listed under the first key that acts on it
}

// printPlans is --dry-run: it says what each key would do.
func (b *backfill) printPlans() error {
	a, state := b.app, b.first.session.state
	if err := runstate.CheckHome(state.fsys, state.dir); err != nil {
		return &pipeline.Failure{Code: pipeline.Usage, Err: err}
	}
	var plans []keyPlan
	var warned []string
	listed := map[runstate.Token]bool{}
	for _, o := range b.keys {
		var p planReport
		ctx := advice.Collect(context.Background())
		if o.err == nil {
			p, o.err = buildPlanReport(ctx, a, o.request)
		}
		if o.err != nil {
			r := failedCommand(b.first.job.Plan.Name, o.err)
			r.Key = o.key
			a.printError(r.Error, r)
			plans, a.code = append(plans, keyPlan{Key: o.key, Code: r.Code, Error: r.Error}), pipeline.Worst(a.code, r.Code)
			continue
		}
		if _, toTables := p.Job.Records(); p.Job.CatchUp && p.Standing == nil && (toTables || p.Job.Sinks[0].File) {
			p.Does += ", unless that would overwrite a later key"
		}
		p.Interrupted = slices.DeleteFunc(p.Interrupted, func(r pipeline.InterruptedRun) bool { return listed[r.Run] })
		text := ""
		for _, r := range p.Interrupted {
			listed[r.Run] = true
			text += fmt.Sprintf("%s: would %s\n", o.job.Plan.Name, ui.EscapeLine(describeInterrupted(r)))
		}
		plans = append(plans, keyPlan{Key: o.key, Does: p.Does, Warnings: p.Warnings, Interrupted: p.Interrupted})
		for _, w := range p.Warnings {
			if !slices.Contains(warned, w) {
				a.log.WarnContext(ctx, w, "key", o.key)
				warned = append(warned, w)
			}
		}
		if wantsJSON(b.cmd) {
			continue
		}
		if err := ui.WriteAll(a.streams.Out, text+fmt.Sprintf("%s %s: %s\n", o.job.Plan.Name, o.key, p.Does)); err != nil {
			return err
		}
	}
	if !wantsJSON(b.cmd) {
		return nil
	}
	return a.printJSON(struct {
		Plans []keyPlan     `json:"plans"`
		Code  pipeline.Code `json:"code"`
	}{plans, a.code})
}
