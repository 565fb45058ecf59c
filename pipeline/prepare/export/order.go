package export

import (
	"cmp"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/names/datekey"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/outline"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/runstate"
)

// lastRowWins reports whether the order of rows and runs decides what an upsert leaves in the table.
func lastRowWins(s plan.Sink) bool { return s.Upserts() && s.Records.VersionColumn == "" }

// replacesAll reports whether an export leaves nothing of the previous one at a destination.
func replacesAll(s plan.Sink) bool {
	replacesFile := s.File && s.Replace == plan.ReplaceOurs
	return history.ReplacesTable(s) || replacesFile
}

// errOutdated skips a key of a catch-up (a range of keys that a schedule repeats), because its rows
// would overwrite those of the later key in History.LaterKey.
var errOutdated = errors.New("a later key is committed")

// checkKeyOrder fails if the run's rows would overwrite a table's rows of a later date key, or returns
// errOutdated during a catch-up. It notes the later key in the run's history, because the job's
// next run may see only this run's commit.
func (o *opened) checkKeyOrder() error {
	p := o.req.Plan
	for i, s := range p.Sinks {
		if s.Rejects {
			continue
		}
		replaces := slices.ContainsFunc(p.SinksUnder(i), replacesAll)
		if !replaces && !slices.ContainsFunc(p.SinksUnder(i), lastRowWins) {
			continue
		}

		later := o.laterKey(i, replaces)
		if later == "" {
			continue
		}
		o.History.LaterKey = later
		if p.CatchUp {
			return errOutdated
		}

		isConfirmed := o.req.Again > 0 || p.Overwrite
		if s.Records != nil && !isConfirmed {
			return o.refuseOlderKey(s.To, later, replaces)
		}
	}
	return nil
}

// refuseOlderKey returns the failure of a run that would overwrite the rows of a later key in a table.
func (o *opened) refuseOlderKey(to, later string, replaces bool) error {
	effect := "overwrite newer ones with the same primary key"
	offer := advice.Textf("\n  to keep the newest row of each primary key, set %s", advice.Key("version_column")).String()
	if replaces {
		effect, offer = "replace the newer ones", ""
	}

	return outcome.Failf(outcome.Usage, nil, "%s already has the later key %s, so the rows of key %s would %s. Nothing was written. Choose what to do:%s"+
		"\n  to write them anyway, after which the later keys may need --again too: `%s`",
		to, later, o.req.Key, effect, offer, o.req.RunCommand(nil, "--key %s --again 1", o.req.Key)).Because(cause.ExistingRows)
}

// laterKey returns the latest date key after the run's own that the job has committed to the sink
// with the given index, or "". replaces means that the run replaces all rows there, instead of
// upserting.
func (o *opened) laterKey(sink int, replaces bool) (later string) {
	newest, dated := datekey.Parse(o.req.Key)
	if !dated {
		return ""
	}

	runs, _ := o.Store.WorkingSet(o.req.Plan.Name) // beginning the run reports the error
	committed := []*runstate.State{o.Previous}
	for _, r := range runs {
		if r.Committed() {
			committed = append(committed, r.View.State)
		}
	}

	for _, s := range committed {
		if s == nil || s.Undone() || !history.Wrote(s.Begun, o.root.Open[sink]) {
			continue
		}
		if !replaces && o.req.Compare(s.Begun).OtherValue { // a run with other variables has upserted other rows
			continue
		}

		// Consider the commit's own key, and the later key that it has noted.
		for _, text := range []string{s.Begun.Key, cmp.Or(outline.History(s.Begun), &plan.History{}).LaterKey} {
			if key, ok := datekey.Parse(text); ok && key.Series == newest.Series && key.Time.After(newest.Time) {
				newest, later = key, text
			}
		}
	}
	return later
}

// outdated returns the result for a key that errOutdated has skipped. If the later key has replaced
// everything, no rows are missing and a notice is enough. Otherwise the result has a finding.
func (o *opened) outdated() *outcome.Result {
	p, later := o.req.Plan, o.History.LaterKey
	r := &outcome.Result{Job: p.Name, Key: o.req.Key, LaterKey: later}
	for i := range p.RowSinks() {
		if slices.ContainsFunc(p.SinksUnder(i), func(s plan.Sink) bool { return !replacesAll(s) }) {
			r.Findings = []health.Finding{{
				Kind:   health.MissingKey,
				Keys:   []string{r.Key},
				Count:  1,
				Cause:  "it was skipped, because it would overwrite the later key " + later,
				Remedy: "To add its rows, run it and then the later keys, in order, each with --key and --again",
			}}
			return r
		}
	}

	r.Warn(message.Notef("outdated_key", "key %s was skipped, because it would overwrite the later key %s", r.Key, later))
	return r
}
