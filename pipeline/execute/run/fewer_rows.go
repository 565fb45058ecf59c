package run

import (
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/process"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
)

// checkReplacedRows fails if the overwrite of an incremental job has fewer rows of a table than the output
// that it replaces. That output may be the only copy of the others.
func (ar *Active) checkReplacedRows() error {
	if !ar.Plan.History.OverwritesPosition() {
		return nil
	}

	now := map[string]int64{"": ar.State().Rows()}
	for table, view := range history.Views(ar.State()) {
		now[table] = view.Rows()
	}

	var refusals []error
	before := ar.Plan.History.Overwrite.Rows
	for _, table := range slices.Sorted(maps.Keys(now)) {
		if now[table] < before[table] {
			refusals = append(refusals, FewerRows(ar.runner.Env, ar.Plan, table, now[table], before[table]))
		}
	}
	return outcome.Combine(refusals)
}

// FewerRows returns the refusal of an overwrite that would leave a table with fewer rows. table is "" for
// a job's only table. Like any data error, it aborts a run.
func FewerRows(env *process.Env, p plan.Plan, table string, now, before int64) error {
	subject := "the job's output"
	if table != "" {
		subject = "the output of table " + table
	}
	reasons := "rows have been removed from the source or filtered out, or were exported more than once"
	if !p.Source.Traits().Files {
		reasons = "rows have been deleted or filtered out, were exported more than once, or are still within the lag"
	}

	e := &format.DataError{Offset: format.Unplaced}
	e.Reason = advice.Textf("--overwrite would leave %s where %s has %d, so nothing was changed. Perhaps %s. To replace the output anyway, run `%s`",
		outcome.Count(now, "row", "rows"), subject, before, reasons, ClaimCommand(env, p))
	return outcome.Fail(outcome.Usage, nil, e).Because(cause.Irreplaceable)
}

// ClaimCommand returns the command that overwrites an incremental job's output even if rows are lost.
func ClaimCommand(env *process.Env, p plan.Plan) shell.Words {
	return env.OverwriteCommand(p, nil, shell.Format("--owns %s", p.Name))
}

// checkShrinkage refuses a run that would leave under half of the rows that it replaces. What happens to a
// source without any rows is for on_empty to decide.
func (ar *Active) checkShrinkage() error {
	rows, replaced := ar.State().Rows(), ar.Plan.Checks.Replaced
	if rows == 0 || 2*rows >= replaced {
		return nil
	}

	return &format.DataError{
		Offset:  format.Unplaced,
		Cause:   cause.FailedCheck,
		Summary: string(cause.FailedCheck.With("the export has under half of the rows that it replaces")),
		Reason: advice.Textf("%s: the export would replace %d rows with only %d, and plain text or a pipe cannot show whether it was cut short\n"+
			"Correct the source and repeat the command. If these rows are right, add %s, or give the job its own check on count(*)",
			string(cause.FailedCheck), replaced, rows, advice.Verbatim("--skip-checks")),
	}
}
