package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/yield"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/process"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/export"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/schema"
	"github.com/clinkctl/clinkctl/stage"
)

// ComparedTable is one table at one destination, compared with its source.
type ComparedTable struct {
	Table   string `json:"table"` // of the source; "" for a query
	To      string `json:"to"`
	OK      bool   `json:"ok"`
	Skipped string `json:"skipped,omitempty"` // why it was not compared

	Equal    int64           `json:"equal"`
	Missing  stage.KeySample `json:"missing"`
	Extra    stage.KeySample `json:"extra"`
	Altered  stage.KeySample `json:"altered"`
	SetAside int64           `json:"set_aside"` // keys that have changed since the job's position
	Kept     int64           `json:"kept"`      // rows that the source lacks, and that the job does not delete
}

// tableVerifier is the state of CompareTables, which starts with a new one whenever it retries.
type tableVerifier struct {
	*export.Exporter
	Verification
	activity *history.Activity
	attempt  *attempt             // the current one
	skipped  []*position.Expected // the tables that should have been compared
}

// CompareTables compares the tables that an incremental job upserts with its database, which may be in use.
func CompareTables(ctx context.Context, exporter *export.Exporter, spec plan.Plan, again int, activity *history.Activity) (Verification, error) {
	if !spec.FollowsDatabase() {
		return Verification{}, outcome.Failf(outcome.Usage, nil, "only a mirror or a cursor upsert can be compared with a database, or be described with flags; pass a job file, a job name or a destination").
			Because(cause.WrongJobKind)
	}
	env := *exporter.Env
	exporter.Log = slog.New(slog.DiscardHandler) // the exporter's warnings describe a run, and this is not one

	// A run of the job may be in progress, so retry for as long as the job is configured to wait.
	for start := exporter.Retry.Now(); ; {
		found, err := process.Guarded(ctx, &env, spec, func(ctx context.Context) (Verification, error) {
			v := &tableVerifier{Exporter: exporter, Verification: newVerification(), activity: activity}
			err := v.verifyAll(ctx, spec, again)
			v.conclude(spec.Name)
			return v.Verification, err
		})
		busy := outcome.CodeOf(err) == outcome.Locked || outcome.CodeOf(err) == outcome.Incomplete
		if !busy || !exporter.WaitFor(ctx, start, exporter.Wait, process.LockPoll) {
			return found, err
		}
	}
}

// attempt compares tables in one snapshot of the source. It ends when a read fails, because that may
// have closed the snapshot's connection.
type attempt struct {
	failed  *position.Expected                        // the table whose read has failed, or nil
	cancels map[*position.Expected]context.CancelFunc // of the comparisons that have started
	more    bool                                      // some tables are left for the next attempt
}

// fail ends the comparisons of all other tables.
func (a *attempt) fail(t *position.Expected) {
	a.failed = t
	for other, cancel := range a.cancels {
		if other != t {
			cancel()
		}
	}
}

// defers reports whether a table has to wait for the next attempt.
func (a *attempt) defers(t *position.Expected) bool { return a.failed != nil && a.failed != t }

// verifyAll makes attempts until every table has a result.
func (v *tableVerifier) verifyAll(ctx context.Context, spec plan.Plan, again int) (err error) {
	differs := map[string]bool{}
	compare := func(ctx context.Context, t *position.Expected, resolve func() ([]schema.Change, error)) bool {
		if result, done := differs[t.Name]; done {
			return result
		}

		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		v.attempt.cancels[t] = cancel

		changes, diffs, err := v.examine(ctx, t, resolve)
		if v.attempt.defers(t) {
			v.attempt.more = true
			return false
		}
		differs[t.Name] = v.report(batch.Alone(ctx), t, changes, diffs, err)
		return differs[t.Name]
	}

	intact := yield.Watch(ctx)
	for more := true; more && err == nil && intact(); more = v.attempt.more {
		v.attempt = &attempt{cancels: map[*position.Expected]context.CancelFunc{}}
		v.activity.Begin("taking a snapshot of the source", 0)
		var compared export.Compared
		compared, err = v.CompareTables(ctx, spec, again, compare)
		v.Next = compared.Repair
		v.Open = health.Open{Findings: compared.Findings, Fails: spec.FailIncomplete}
	}

	// The tables finish in any order.
	slices.SortStableFunc(v.Tables, func(a, b ComparedTable) int { return cmp.Compare(a.Table, b.Table) })
	slices.SortStableFunc(v.Problems, func(a, b Finding) int { return cmp.Compare(a.Table, b.Table) })

	for i := range v.Open.Findings {
		v.Open.Findings[i].Job = spec.Name
	}
	for _, t := range v.skipped {
		v.skip(spec.Name, t.Name, t.Skipped)
	}
	return err
}

func (v *tableVerifier) note(text string, args ...any) {
	if note := fmt.Sprintf(text, args...); !slices.Contains(v.Notes, note) {
		v.Notes = append(v.Notes, note)
	}
}

// examine returns the schema changes that the next run would make to a table, and its differences by
// destination. A table that cannot be compared has neither.
func (v *tableVerifier) examine(ctx context.Context, t *position.Expected, resolve func() ([]schema.Change, error)) ([]schema.Change, map[string]stage.TableDiff, error) {
	if t.Skipped != "" || v.attempt.defers(t) || !slices.ContainsFunc(t.Plan.Sinks, plan.Sink.Upserts) {
		return nil, nil, nil
	}

	changes, err := resolve()
	if err != nil {
		return changes, nil, err
	}
	diffs, err := v.compare(ctx, t)
	return changes, diffs, err
}

// report adds the results of examine to the verification, and reports whether the table needs a repair.
func (v *tableVerifier) report(ctx context.Context, t *position.Expected, changes []schema.Change, diffs map[string]stage.TableDiff, err error) (differs bool) {
	// Look for the reason why the comparison has failed, if it has.
	kind := foundUnverifiable
	alters := slices.ContainsFunc(changes, func(c schema.Change) bool { return len(c.DDL) > 0 })
	switch why, _ := errors.AsType[cause.Cause](err); {
	case err == nil:
	case why == cause.MissingTable:
		kind = foundMissing
		differs = true
		err = errors.New("a destination no longer has the table")
	case alters && t.Pending:
		t.Skipped = "the next run alters it"
		err = nil
	case alters: // the source has no pending changes, so it is the destination that was altered
		kind = foundAltered
		differs = true
	default:
		if f := v.snapshotDamage(ctx, t); f != nil {
			kind = damageKind(*f)
			differs = t.Plan.CapturesChanges() && !f.Index // only then can a new copy repair the table
			err = fmt.Errorf("the current snapshot needs %s, which %s", f.Location, f.Damage())
			if !differs {
				err = fmt.Errorf("%w; %s", err, reloadAdvice)
			}
		}
	}

	if t.Skipped != "" && !t.Exempt {
		v.skipped = append(v.skipped, t)
	}
	for _, warning := range t.Warnings {
		v.note("%s", warning)
	}

	for _, s := range t.Plan.RowSinks() {
		row := ComparedTable{Table: cmp.Or(t.Name, t.Plan.Source.Table), To: s.To, OK: err == nil, Skipped: t.Skipped}
		switch diff, compared := diffs[s.To]; {
		case err != nil:
			v.Problems = append(v.Problems, Finding{Kind: kind, To: s.To, Table: t.Name, Detail: err.Error()})
		case compared:
			v.judge(t, &row, diff)
			differs = differs || !row.OK
		case row.Skipped == "":
			row.Skipped = "it is not an upserted table; check it without --source"
		}
		v.Tables = append(v.Tables, row)
	}
	return differs
}

// judge fills in a table's counts, and reports its differences.
func (v *tableVerifier) judge(t *position.Expected, row *ComparedTable, diff stage.TableDiff) {
	row.Equal = diff.Equal
	row.SetAside = diff.SetAside
	row.Missing = diff.Missing
	row.Altered = diff.Altered
	row.Extra = diff.Unexpected
	if t.KeepsRows {
		row.Extra = diff.Undeleted
		row.Kept = diff.Unexpected.Rows
	}
	if row.Kept > 0 {
		v.note("%s: this job does not delete the rows that it no longer exports: %s", row.To, describe(diff.Unexpected, "kept"))
	}

	parts := []string{describe(row.Missing, "missing"), describe(row.Extra, "extra"), describe(row.Altered, "altered")}
	parts = slices.DeleteFunc(parts, func(part string) bool { return part == "" })
	if len(parts) == 0 {
		return
	}

	row.OK = false
	v.Problems = append(v.Problems, Finding{Kind: foundMismatch, To: row.To, Table: t.Name, Detail: strings.Join(parts, ", ")})
	if !t.Plan.OnlyUpserts() {
		v.note("the repair also exports the rows again to the destinations that are not upserted")
	}
	if t.Plan.RejectsViolations() {
		v.note("rows that a constraint has rejected count as missing or altered")
	}
}

// describe returns a text such as "2 missing (17; 42)", or "" if the sample has no rows.
func describe(s stage.KeySample, what string) string {
	switch {
	case s.Rows == 0:
		return ""
	case len(s.Keys) == 0:
		return fmt.Sprintf("at least %d %s", s.Rows, what)
	case int64(len(s.Keys)) < s.Rows:
		return fmt.Sprintf("%d %s (%s; ...)", s.Rows, what, strings.Join(s.Keys, "; "))
	}
	return fmt.Sprintf("%d %s (%s)", s.Rows, what, strings.Join(s.Keys, "; "))
}
