package health

import (
	"fmt"
	"slices"
	"strings"
)

// State summarizes a Verdict.
type State string

// The states.
const (
	OK         State = "ok"
	Incomplete State = "incomplete" // the command has done what it could, but data is missing or stale
	Failed     State = "failed"
)

// Verdict is what one command has to say about the health of its jobs.
type Verdict struct {
	State    State     `json:"state"`
	Findings []Finding `json:"findings"`                // the most urgent first
	Rejected int64     `json:"rejected_rows,omitempty"` // by the job's own choice, so they are not a finding
}

// Of returns the verdict for some findings.
func Of(findings ...Finding) Verdict { return Verdict{}.With(findings...) }

// With returns the verdict with those findings added that it lacks.
func (v Verdict) With(findings ...Finding) Verdict {
	all, seen := []Finding{}, map[[3]string]bool{}
	for _, f := range slices.Concat(v.Findings, findings) {
		if id := [3]string{string(f.Kind), f.Job, f.Brief()}; !seen[id] {
			seen[id] = true
			all = append(all, f)
		}
	}
	kinds := Kinds()
	slices.SortStableFunc(all, func(a, b Finding) int { return slices.Index(kinds, a.Kind) - slices.Index(kinds, b.Kind) })
	v.Findings = all
	switch {
	case len(all) == 0:
		v.State = OK
	case slices.ContainsFunc(all, func(f Finding) bool { return f.Kind.IsFailure() }):
		v.State = Failed
	default:
		v.State = Incomplete
	}
	return v
}

// Headline describes the most urgent cause in one line, and counts the others. It is "" if there is none.
func (v Verdict) Headline() string {
	if len(v.Findings) == 0 {
		return ""
	}

	groups := Groups(v.Findings, false)
	line, _, _ := strings.Cut(groups[0].Brief(), "\n")
	if more := len(groups) - 1; more > 0 {
		line += fmt.Sprintf("; and %d more", more)
	}
	return line
}

// Label introduces one of the verdict's findings that is not a failure.
func (v Verdict) Label(f Finding) string {
	label := "incomplete: "
	if v.State == Failed {
		label = "also incomplete: "
	}
	return strings.TrimPrefix(f.Job+": "+label, ": ")
}

// WithoutRemedies returns the part of the verdict that third parties may see.
func (v Verdict) WithoutRemedies() Verdict {
	v.Findings = slices.Clone(v.Findings)
	for i := range v.Findings {
		v.Findings[i].Remedy = ""
	}
	return v
}

// Count returns the number of a job's findings of one kind.
func Count(findings []Finding, job string, kind Kind) (n int) {
	for _, f := range findings {
		if f.Job == job && f.Kind == kind {
			n++
		}
	}
	return n
}

// Open is the findings of a job that are neither repaired nor accepted.
type Open struct {
	Findings []Finding
	Accepted []Finding // those of the job as a whole that its destinations still show
	Fails    bool      // the job has on_incomplete: fail
}

// FailsCheck reports whether one of the findings fails status --check. Two kinds do so under any policy.
func (o Open) FailsCheck(f Finding) bool {
	return o.Fails || f.Kind == MissedRows || f.Kind == PostponedTable
}

// WithStored adds the findings in a job's state to those of its destinations: those of one key, or all
// if that is "". Where both have a finding, the stored one counts, since its remedy has an ID to accept.
func (o Open) WithStored(stored Open, key string) Open {
	o.Findings = slices.DeleteFunc(o.Findings, func(f Finding) bool {
		return slices.ContainsFunc(stored.Accepted, f.Repeats) || slices.ContainsFunc(stored.Findings, f.Repeats)
	})
	for _, f := range stored.Findings {
		if key == "" || slices.Contains(f.Keys, key) {
			o.Findings = append(o.Findings, f)
		}
	}
	if len(stored.Findings) > 0 || stored.Fails { // the state may be newer than the last commit
		o.Fails = stored.Fails
	}
	return o
}
