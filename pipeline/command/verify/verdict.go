package verify

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/findings"
	"github.com/clinkctl/clinkctl/runstate"
)

// conclude adds a finding for each problem, and one if nothing was compared.
func (v *Verification) conclude(job string) {
	for _, p := range v.Problems {
		f := health.Finding{Kind: health.Difference, Job: job, Table: p.Table, File: p.Name, Count: 1, Cause: p.Kind + " in " + p.To, Remedy: p.Detail}
		if p.Run != "" {
			f.Cause += ", run " + string(p.Run)
		}
		v.Open.Findings = append(v.Open.Findings, f)
	}

	compared := len(v.Exports) > 0 || slices.ContainsFunc(v.Tables, func(t ComparedTable) bool { return t.Skipped == "" })
	if !compared && len(v.Problems) == 0 {
		v.Open.Findings = append(v.Open.Findings, health.Finding{Kind: health.Unverified, Job: job, Cause: "nothing was compared",
			Remedy: "Check the job and the options of this command; without --quiet, it says what it has skipped"})
	}
}

// skip adds a finding for a table that was not compared, unless another finding already says why.
func (v *Verification) skip(job, table, why string) {
	explainsSkip := func(f health.Finding) bool {
		return f.Table == table && slices.Contains([]health.Kind{health.PostponedTable, health.MissingTable, health.UnfinishedCopy}, f.Kind)
	}
	if !slices.ContainsFunc(v.Open.Findings, explainsSkip) {
		v.Open.Findings = append(v.Open.Findings, health.Finding{Kind: health.Unverified, Job: job, Table: table, Count: 1,
			Cause: "it was not compared, because " + why, Remedy: "Run the job, and then verify it again"})
	}
}

// addRecorded adds the findings of each job's latest commit.
func (v *verifier) addRecorded(ctx context.Context) {
	seen := map[string]bool{}
	for _, run := range slices.Backward(slices.Sorted(maps.Keys(v.Commits))) {
		s := v.Commits[run]
		isChecked := func(x VerifiedExport) bool { return x.Run == s.Begun.Export() }
		if seen[s.Begun.Job] || v.Key != "" || !slices.ContainsFunc(v.Exports, isChecked) {
			continue
		}
		seen[s.Begun.Job] = true

		p := v.planNow(s.Begun)
		leftover, _ := findings.LeftoverColumns(ctx, v.Scanner, p, s)
		for _, f := range append(findings.OfCommit(ctx, v.Scanner, p, s), leftover...) {
			f.Job = cmp.Or(v.Job, s.Begun.Job)
			if f.Keys == nil { // only the job's state knows whether the findings of a key were accepted
				v.Open.Findings = append(v.Open.Findings, f)
			}
		}

		if p.FailIncomplete && v.Job != "" {
			v.Open.Fails = true
		}
	}
}

// planNow returns a run's plan, with the findings that the job file has accepted since.
func (v *verifier) planNow(b *runstate.Begun) plan.Plan {
	p, _ := plan.Decode(b.Plan) // an unreadable plan selects no tables
	if v.Plan != nil {
		p.Source.ExcludeTables = append(p.Source.ExcludeTables, v.Plan.Source.ExcludeTables...)
		p.AcceptsEmpty = p.AcceptsEmpty || v.Plan.AcceptsEmpty
	}
	return p
}
