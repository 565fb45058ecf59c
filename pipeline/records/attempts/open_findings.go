package attempts

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
)

// Open returns the findings among the attempts that Read has returned for a query.
func (l Log) Open(q Query, found []Attempt) health.Open {
	// Keep only the records that state or imply a finding. A running command sees only those with
	// its own variable values.
	found = slices.DeleteFunc(slices.Clone(found), func(a Attempt) bool {
		otherValues := q.Running && seriesOf(a.Identity.Variables) != seriesOf(cmp.Or(q.Plan.Identity, noIdentity).Variables)
		hasFindings := a.Stale || a.Uncommitted || len(a.Losses) > 0
		return otherValues || !hasFindings
	})

	fails := q.Plan != nil && q.Plan.FailIncomplete
	if len(found) == 0 {
		return health.Open{Fails: fails}
	}

	// If each key makes the earlier ones unnecessary, a key that was never committed is not
	// missing.
	p := l.currentPlan(q, found)
	if history.CatchesUp(p) {
		found = slices.DeleteFunc(found, func(a Attempt) bool { return !a.Stale && a.Uncommitted })
	}

	open := health.Open{Findings: l.findingsOf(found), Fails: fails || p.FailIncomplete}
	if p.AcceptsEmpty {
		open.Findings = slices.DeleteFunc(open.Findings, func(f health.Finding) bool { return f.Kind == health.KeptRows })
	}

	for _, a := range found {
		for _, s := range a.Findings {
			if s.Accepted {
				open.Accepted = append(open.Accepted, s.Finding)
			}
		}
	}

	return open
}

// currentPlan returns the plan of the job's latest command, which can differ from the job file
// because flags may have added to it. That is the plan of the running command, or else of the
// latest run. If a record is newer than that run, FailIncomplete is taken from the record. found
// must not be empty.
func (l Log) currentPlan(q Query, found []Attempt) (p plan.Plan) {
	if q.Running {
		return *q.Plan
	}

	latest := slices.MaxFunc(found, func(a, b Attempt) int { return a.Ended.Compare(b.Ended) })
	runs, _ := l.Store.RecentRuns(q.Job) // if the runs cannot be read, the records decide
	for _, r := range slices.Backward(runs) {
		if r.Begun() == nil {
			continue
		}
		if q.Plan != nil && !q.Plan.MayHaveRun(r.Begun()) {
			continue
		}

		p, _ = plan.Decode(r.Begun().Plan) // an unreadable plan has the defaults
		if r.LastRecord().After(latest.Ended) {
			return p
		}
		break
	}

	p.FailIncomplete = latest.FailIncomplete
	return p
}

// maxAccepted limits the IDs in a suggested command.
const maxAccepted = 200

// findingsOf returns the open findings of some records, ready to be shown. Findings that differ
// only in their keys are merged into one.
func (l Log) findingsOf(records []Attempt) (all []health.Finding) {
	var ids [][]string // ids[i] has the IDs that accept all[i]
	for _, a := range records {
		remedyForAll := l.remediesForAll(a)
		for _, s := range a.stored() {
			if s.Accepted {
				continue
			}

			f := s.Finding
			f.Variables = a.Identity.Variables
			f.RemedyForAll = remedyForAll(f)
			i := slices.IndexFunc(all, func(o health.Finding) bool { return differOnlyInKeys(f, o) })
			if i < 0 {
				i = len(all)
				all = append(all, f)
				ids = append(ids, nil)
			} else if !slices.Contains(all[i].Keys, f.Keys[0]) {
				all[i].Keys = slices.Concat(all[i].Keys, f.Keys)
				all[i].Count++
			}

			if a.isAcceptedByID(f) && !slices.Contains(ids[i], string(s.ID)) && len(ids[i]) < maxAccepted {
				ids[i] = append(ids[i], string(s.ID))
			}
		}
	}

	// Complete each remedy with the merged keys, and with the command that accepts the finding.
	for i := range all {
		slices.Sort(all[i].Keys)
		all[i].Remedy = withKeys(all[i].Remedy, strings.Join(all[i].Keys, ","))
		if ids[i] != nil {
			all[i].Remedy += fmt.Sprintf(". To accept this, run `%s`, which only dismisses this warning",
				l.Store.Command("abandon %s", shell.Each("%s", ids[i])))
		}
	}

	return all
}

// withKeys puts a list of keys in the place of a command's health.KeyList.
func withKeys(command, list string) string {
	return strings.Replace(command, "--keys="+health.KeyList, "--keys="+shell.Quote(list), 1)
}

func differOnlyInKeys(a, b health.Finding) bool {
	haveKeys := len(a.Keys) > 0 && len(b.Keys) > 0
	return haveKeys && a.Kind == b.Kind && a.Cause == b.Cause && a.Remedy == b.Remedy && maps.Equal(a.Variables, b.Variables)
}

// isAcceptedByID reports whether `clinkctl abandon ID` can accept a finding of this record. Other
// findings end only when their cause does.
func (a Attempt) isAcceptedByID(f health.Finding) bool {
	ofJob := []health.Kind{health.LostExport, health.KeptRows, health.MissingTable, health.LeftoverColumn}
	return !a.unrecorded && (len(f.Keys) > 0 || slices.Contains(ofJob, f.Kind))
}

// findings returns the record's findings that have not been accepted.
func (a *Attempt) findings() (open []health.Finding) {
	for _, s := range a.stored() {
		if !s.Accepted {
			open = append(open, s.Finding)
		}
	}
	return open
}

// stored returns all findings of a record, accepted or not. A failure, or a record that a released
// version wrote, has no list of findings, so they are derived from its other fields.
func (a *Attempt) stored() (all []storedFinding) {
	f := health.Finding{Job: a.Job, Keys: []string{a.Key}, Count: 1, Remedy: "Run the job with that key"}
	switch {
	case len(a.Findings) > 0 || a.ID == "":
		return a.Findings
	case len(a.Losses) > 0:
		for _, loss := range a.Losses {
			f = health.Finding{
				Kind:   health.MissedRows,
				Job:    a.Job,
				Table:  loss.Table,
				Count:  max(1, loss.Rows),
				Cause:  loss.Cause(),
				Remedy: "The job's next run prints the commands that repair or accept this",
			}
			all = append(all, storedFinding{Finding: f, ID: a.ID})
		}
		return all
	case !a.Stale:
		f.Kind = health.MissingKey
		f.Cause = "the export failed and was never committed"
	case cause.Of(a.Error) == cause.ChangedSource:
		f.Kind = health.ChangedSource
		f.Cause = a.Error
		f.Remedy = "Run the job with that key and --overwrite"
	default:
		f.Kind = health.LostExport
		f.Cause = "a destination has lost its rows"
		f.Remedy += " for the commands that repair or accept this"
	}

	return []storedFinding{{Finding: f, ID: a.ID}}
}

// lostExports returns a record of findings for each key whose rows a destination table has lost
// according to q.Exports, unless the state already has such a record. It stores nothing. Lost files
// do not count, since a consumer may have taken them.
func (d *directory) lostExports(q Query) (lost []Attempt) {
	if q.Plan == nil {
		return nil
	}
	if _, tables := q.Plan.Records(); !tables {
		return nil
	}

	recorded := map[entry]bool{}
	for _, e := range d.entries {
		recorded[entry{series: e.series, key: e.key}] = true
	}

	// Go from the newest export to the oldest. An export is reviewed if a later one is not lost.
	// That later run could tell lost rows from lost records, so a reviewed export counts only if it
	// has a manifest.
	isReviewed := false
	for _, x := range slices.Backward(q.Exports) {
		isReviewed = isReviewed || x.State != history.StateLost

		series, key := seriesOf(x.Variables), digest(x.Key)
		stale := entry{series: series + staleSuffix, key: key}
		accepted := entry{series: series + acceptedSuffix, key: key}
		known := recorded[stale] || recorded[accepted]
		recorded[stale] = true // only a key's latest export counts

		isLost := x.State == history.StateLost && (x.HasManifest || !isReviewed)
		if !isLost || x.Key == "" || x.Rows == 0 || known {
			continue
		}

		a := Attempt{
			ID:          x.Run,
			Job:         q.Job,
			Key:         x.Key,
			To:          x.To,
			Began:       x.Began,
			Ended:       x.Began,
			Code:        outcome.NeedsIntervention,
			Stale:       true,
			Uncommitted: true,
			unrecorded:  true,
		}
		a.Identity.Variables = x.Variables
		lost = append(lost, a)
	}

	return lost
}
