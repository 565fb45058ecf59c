package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/prepare/export"
	"github.com/clinkctl/clinkctl/runstate"
)

// keyPlan is what --dry-run reports for one key.
type keyPlan struct {
	Key      string       `json:"key"`
	Does     string       `json:"does,omitempty"` // as in planReport
	Warnings message.List `json:"warnings,omitempty"`
	Code     outcome.Code `json:"code"`
	Error    string       `json:"error,omitempty"`

	Interrupted []export.InterruptedRun `json:"interrupted,omitempty"` // each is listed under the first key that acts on it
}

// dryRunJSON is the output of run --dry-run --json.
type dryRunJSON struct {
	Plans []keyPlan    `json:"plans"`
	Code  outcome.Code `json:"code"`
}

// printPlans is --dry-run: it says what each key would do.
func (b *backfill) printPlans() error {
	a := b.app
	state := b.first.session.state
	if err := runstate.CheckHome(state.fsys, state.dir); err != nil {
		return &outcome.Failure{Code: outcome.Usage, Err: err}
	}

	var plans []keyPlan
	var warned message.List
	listed := map[runstate.Token]bool{}
	for _, o := range b.keys {
		p := b.planKey(o)

		// Several keys can meet the same interrupted run, or cause the same warning.
		p.Interrupted = slices.DeleteFunc(p.Interrupted, func(r export.InterruptedRun) bool { return listed[r.Run] })
		for _, r := range p.Interrupted {
			listed[r.Run] = true
		}
		for _, w := range p.Warnings {
			if !slices.ContainsFunc(warned, w.Repeats) {
				w.Log(a.log, "key", o.key)
				warned = append(warned, w)
			}
		}

		plans = append(plans, p)
		if p.Error == "" && !wantsJSON(b.cmd) {
			if err := ui.WriteAll(a.streams.Out, p.text(o.job.Plan.Name)); err != nil {
				return err
			}
		}
	}

	if !wantsJSON(b.cmd) {
		return nil
	}
	return a.printJSON(dryRunJSON{plans, a.code})
}

// planKey returns what one key would do. If it would fail, planKey prints the error and sets the exit code.
func (b *backfill) planKey(o keyRequest) keyPlan {
	a := b.app
	var p planReport
	if o.err == nil {
		p, o.err = buildPlanReport(context.Background(), a, o.request)
	}
	if o.err != nil {
		r := failedCommand(b.first.job.Plan.Name, o.err)
		r.Key = o.key
		a.printError(r.Error, r)
		a.code = outcome.Worst(a.code, r.Code)
		return keyPlan{Key: o.key, Code: r.Code, Error: r.Error}
	}

	_, toTables := p.Job.Records()
	if p.Job.CatchUp && p.Standing == nil && (toTables || p.Job.Sinks[0].File) {
		p.Does += ", unless that would overwrite a later key"
	}
	return keyPlan{Key: o.key, Does: p.Does, Warnings: p.Warnings, Interrupted: p.Interrupted}
}

// text returns the lines that describe the key's plan.
func (p keyPlan) text(job string) string {
	var text strings.Builder
	for _, r := range p.Interrupted {
		fmt.Fprintf(&text, "%s: would %s\n", job, ui.EscapeLine(describeInterrupted(r)))
	}
	fmt.Fprintf(&text, "%s %s: %s\n", job, p.Key, p.Does)
	return text.String()
}
