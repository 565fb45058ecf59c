package run

import (
	"context"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/ownership"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// EditedError reports that the job committed a past key of a catch-up (see plan.Plan.PastKey) before
// the job was edited. Such a key is skipped instead of failing as a mismatch.
type EditedError struct{ Run runstate.Token }

func (EditedError) Error() string { return "the job committed this key before it was edited" }

// MarkMismatch returns the failure for a key that the run b has committed with a plan other than the
// requested one, spec.
func (runner *Runner) MarkMismatch(ctx context.Context, b *runstate.Begun, spec plan.Plan) error {
	has := "is committing this key"
	if ended, forgotten, err := runner.Ending(ctx, b); err == nil && (ended == runstate.Done || forgotten) {
		has = CommittedKey
	}
	return PlanMismatch(spec, b, has)
}

// Ownership compares a run's export with the job of p.
func Ownership(p plan.Plan, b *runstate.Begun) ownership.Verdict {
	return ownership.Job{Plan: &p}.Classify(ownership.Recorded(b))
}

// PlanMismatch returns the failure for a key that the run b already uses with a plan other than now.
// has describes that run's state.
func PlanMismatch(now plan.Plan, b *runstate.Begun, has string) error {
	then, err := plan.Decode(b.Plan)
	if err != nil {
		return outcome.Fail(outcome.NeedsIntervention, nil, err).Because(cause.Damaged)
	}

	diff := now.Of(b.Export()).Differences(then)
	verdict := Ownership(now, b)
	if now.PastKey && has == CommittedKey && b.Job == now.Name && !verdict.OtherValue {
		return EditedError{b.Export()}
	}

	remedy := advice.Plain("Restore the previous configuration, use --overwrite to replace exported files, or use a new key")
	_, records := then.Records()
	switch {
	case !verdict.Replaceable():
		remedy = advice.Textf("That export %s, so use a different key", verdict.Why)
	case records && now.OnlyScopedTables():
		remedy = advice.Textf("Restore the previous configuration, use --overwrite to replace the rows that match %s, or use a new key", advice.Key("replace_where"))
	case records:
		remedy = advice.Plain("Restore the previous configuration, or use a new key")
	case verdict.Relation == ownership.Foreign:
		remedy = advice.Textf("That export %s. Use a new key to keep it, or use --overwrite to delete it and export this source instead", verdict.Why)
	}

	if len(diff) == 0 {
		diff = []string{"defaults differ between clinkctl versions"}
	}
	return outcome.Failf(outcome.Usage, nil, "run %s %s with a different job configuration (%s). %s",
		b.Export(), has, strings.Join(diff, "; "), remedy).Because(cause.OtherSettings)
}

// CommittedKey is the has argument of PlanMismatch for a run that has ended.
const CommittedKey = "already committed this key"

// SamePlan reports whether the run b has the plan p, whose digest is given, apart from tuning
// options. An incremental run matches any incremental plan.
func SamePlan(p plan.Plan, digest string, b *runstate.Begun) bool {
	bothIncremental := b.Position != nil && p.Incremental != nil
	if b.PlanDigest == digest || bothIncremental {
		return true
	}

	then, err := plan.Decode(b.Plan)
	return err == nil && p.Of(b.Export()).SameExport(then)
}
