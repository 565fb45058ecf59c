package attempts

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/records/history"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// Open returns the findings among the attempts that Read has returned for a query.
func (l Log) Open(q Query, found []Attempt) health.Open {
	found = slices.DeleteFunc(slices.Clone(found), func(a Attempt) bool {
		otherValues := q.Running && seriesOf(a.Identity.Variables) != seriesOf(cmp.Or(q.Plan.Identity, noIdentity).Variables)
		hasFindings := a.Stale || a.Uncommitted || len(a.Losses) > 0
		return otherValues || !hasFindings
	})
	fails := q.Plan != nil && q.Plan.FailIncomplete
	if len(found) == 0 {
		return health.Open{Fails: fails}
	}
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

// currentPlan returns the plan of the job's latest command, since flags may have added to its file.
func (l Log) currentPlan(q Query, found []Attempt) (p plan.Plan) {
	if q.Running {
		return *q.Plan
	}
	latest := slices.MaxFunc(found, func(a, b Attempt) int { return a.Ended.Compare(b.Ended) })
	runs, _ := l.Store.RecentRuns(q.Job) // without them, the records decide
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

// findingsOf returns the findings of some records. Those that differ only in their keys become one.
func (l Log) findingsOf(records []Attempt) (all []health.Finding) {
	var ids [][]string // that accept each of all
	for _, a := range records {
		for _, s := range a.stored() {
			if s.Accepted {
				continue
			}
			f := s.Finding
			f.Variables = a.Identity.Variables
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
	for i := range all {
		slices.Sort(all[i].Keys)
		keyList := shell.Quote(strings.Join(all[i].Keys, ","))
		all[i].Remedy = strings.Replace(all[i].Remedy, "--keys="+health.KeyList, "--keys="+keyList, 1)
		if ids[i] != nil {
			all[i].Remedy += fmt.Sprintf(". To accept this, run `%s`", l.Store.Command("abandon %s", strings.Join(ids[i], " ")))
		}
	}
	return all
}

func differOnlyInKeys(a, b health.Finding) bool {
	haveKeys := len(a.Keys) > 0 && len(b.Keys) > 0
	return haveKeys && a.Kind == b.Kind && a.Cause == b.Cause && a.Remedy == b.Remedy && maps.Equal(a.Variables, b.Variables)
}

// isAcceptedByID reports whether abandon accepts a finding. The others end when their cause does.
func (a Attempt) isAcceptedByID(f health.Finding) bool {
	ofJob := []health.Kind{health.LostExport, health.KeptRows, health.MissingTable}
	return !a.unrecorded && (len(f.Keys) > 0 || slices.Contains(ofJob, f.Kind))
}

// findings returns those of a record that are not accepted.
func (a *Attempt) findings() (open []health.Finding) {
	for _, s := range a.stored() {
		if !s.Accepted {
			open = append(open, s.Finding)
		}
	}
	return open
}

// stored returns all findings of a record. Those of a failure, or of a released version's record, are implied.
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
	case strings.HasPrefix(a.Error, "the source has changed"):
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

// lostExports returns a stale record for each key that a table has lost, according to its destination,
// unless the state has one. Files do not count, since a consumer may have taken them.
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
	isReviewed := false // by a later run, which can tell lost rows from lost records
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
