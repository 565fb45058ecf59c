package run

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/streams"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/expr/transform"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/sources/rowchecks"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// stageChecked is stageAll, followed by the job's checks. If a check fails, the error is a
// *format.DataError, so the caller aborts the run.
func (ar *Active) stageChecked(ctx context.Context, settler *publish.Settler, opts ResumeOptions) error {
	for restaged := false; ; restaged = true {
		err := ar.stageAll(ctx, settler, opts)
		if err != nil || ar.State().Decision != runstate.Undecided || !ar.State().Begun.Checked {
			return err
		}

		lacking, err := ar.evaluateChecks(ctx)
		if len(lacking) == 0 {
			return err
		}
		if restaged {
			return errors.New("the aggregates of the checks have disappeared from the state twice; check whether something deletes files there")
		}

		// An encrypted run keeps its aggregates only in memory, so those of earlier attempts are gone.
		message.Warnf("recovering", "the checks lack the aggregates of some checkpoints; exporting their rows again").
			Log(ar.runner.Log, "checkpoints", len(lacking))
		for _, u := range lacking {
			if err := settler.Drop(ctx, u, "its aggregates were not stored"); err != nil {
				return err
			}
		}
	}
}

// evaluateChecks returns the failure of a fully staged run's checks, if any. If it lacks the aggregates
// of some units, it returns those units instead.
func (ar *Active) evaluateChecks(ctx context.Context) (lacking []runstate.Unit, _ error) {
	files, inMemory := ar.aggregateFiles(), !ar.Plan.MayStoreAggregates()
	if inMemory {
		if passed, err := files.HasPassed(ar.State()); passed || err != nil {
			return nil, err
		}
	}

	var all []checkedTable
	views := history.Views(ar.State())
	for _, s := range ar.streams() {
		results, missing, err := ar.checkStream(ctx, s, views[s.Table])
		if err != nil {
			return nil, err
		}
		lacking = append(lacking, missing...)
		all = append(all, checkedTable{s.Table, rowchecks.Vars(s.Plan), s.Plan.Checks.Implied, results})
	}
	if len(lacking) > 0 {
		return wholeUnits(ar.State(), lacking), nil
	}

	if err := reportChecks(ar.runner.Log, all); err != nil || !inMemory {
		return nil, err
	}

	// Otherwise a run that is interrupted before its decision would have to read its source again.
	return nil, files.SavePassed(ar.State())
}

// checkStream evaluates the checks of one stream, of which view has the units. It returns the units
// without aggregates instead, if there are any.
func (ar *Active) checkStream(ctx context.Context, s *streams.Stream, view *runstate.State) (_ []transform.CheckResult, lacking []runstate.Unit, _ error) {
	isIdle := s.Plan.Incremental != nil && view.Rows()+view.Rejected() == 0
	if !s.Plan.Checks.Any() || isIdle {
		return nil, nil, nil
	}

	checks, err := rowchecks.Compile(s.Plan)
	if err != nil {
		return nil, nil, err
	}
	if !s.Plan.AggregatesRows() {
		return checks.Evaluate(checks.OfCount(view.Rows()), s.Plan.Checks.Previous), nil, nil
	}

	var units []runstate.Unit
	for _, u := range view.Units {
		if !u.Dropped && u.Rows > 0 {
			units = append(units, u.Unit)
		}
	}
	partials, lacking, err := ar.mergeAggregates(ctx, checks, units)
	if err != nil || len(lacking) > 0 {
		return nil, lacking, err
	}
	return checks.Evaluate(partials, s.Plan.Checks.Previous), nil, nil
}

// wholeUnits returns units of a run's views as the run itself has them, with its numbers of sinks.
func wholeUnits(s *runstate.State, viewed []runstate.Unit) (units []runstate.Unit) {
	wanted := map[runstate.UnitID]bool{}
	for _, u := range viewed {
		wanted[u.ID()] = true
	}
	for _, u := range s.Units {
		if wanted[u.ID()] {
			units = append(units, u.Unit)
		}
	}
	return units
}

// CheckPrinted evaluates the checks of a table that was printed instead of staged. partials is nil
// unless the plan aggregates its rows.
func CheckPrinted(log *slog.Logger, p plan.Plan, rows int64, partials transform.Partials) error {
	if !p.Checks.Any() {
		return nil
	}
	checks, err := rowchecks.Compile(p)
	if err != nil {
		return err
	}

	if !p.AggregatesRows() {
		partials = checks.OfCount(rows)
	}
	return reportChecks(log, []checkedTable{{vars: rowchecks.Vars(p), results: checks.Evaluate(partials, 0)}})
}

// checkedTable has the results of one table's checks.
type checkedTable struct {
	name    string // "" for a job's only table
	vars    map[string]string
	implied map[string]string // see plan.Checks
	results []transform.CheckResult
}

// label names one of the table's checks, without any value.
func (t checkedTable) label(r transform.CheckResult) string {
	text := strings.Join(strings.Fields(r.Check), " ")
	if t.name == "" {
		return text
	}
	return text + " for table " + t.name
}

// explain returns the values from which a check has got its result.
func (t checkedTable) explain(r transform.CheckResult) string {
	values := slices.Clone(r.Values)
	for _, name := range slices.Sorted(maps.Keys(t.vars)) {
		if slices.Contains(sqlparse.Variables(r.Check), name) {
			values = append(values, fmt.Sprintf("{%s} = %s", name, t.vars[name]))
		}
	}
	if r.Problem != "" {
		values = append(values, r.Problem)
	}
	return strings.Join(values, ", ")
}

// maxStoredChecks limits the failed checks that a stored reason names.
const maxStoredChecks = 5

// reportChecks logs the skipped checks, and returns an error that shows all failed ones, or nil.
func reportChecks(log *slog.Logger, tables []checkedTable) error {
	var failed, lines []string
	for _, t := range tables {
		for _, r := range t.results {
			switch {
			case r.Skipped:
				message.Warnf("no_previous_count", "skipped the check %s, because this job has no earlier export with rows; if its paths vary, give it a name", t.label(r)).
					AboutTables(t.name).Log(log)
			case !r.Passed && t.implied[r.Check] != "":
				return &format.DataError{Offset: format.Unplaced, Reason: advice.Plain(t.implied[r.Check]), Cause: cause.InvalidPartitions}
			case !r.Passed:
				failed = append(failed, t.label(r))
				lines = append(lines, fmt.Sprintf("\n  %s\n    %s", t.label(r), t.explain(r)))
			}
		}
	}
	if len(failed) == 0 {
		return nil
	}

	heading := string(cause.FailedCheck)
	if len(failed) > 1 {
		heading = fmt.Sprintf("%d checks have failed", len(failed))
	}
	e := &format.DataError{Offset: format.Unplaced}
	e.Reason = advice.Textf("%s:%s\nCorrect the source and repeat the command. If these rows are right, add %s",
		heading, strings.Join(lines, ""), advice.Verbatim("--skip-checks"))

	// Journals, status and alerts get only this summary.
	summary := strings.Join(failed[:min(len(failed), maxStoredChecks)], "; ")
	if more := len(failed) - maxStoredChecks; more > 0 {
		summary += fmt.Sprintf("; and %d more", more)
	}
	e.Cause = cause.FailedCheck
	e.Summary = string(cause.FailedCheck.With(summary))
	return e
}
