package position

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/table/origin"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/schema"
	"github.com/clinkctl/clinkctl/pipeline/schema/tablechange"
	"github.com/clinkctl/clinkctl/runstate"
)

// rewind returns the position from which a single-table job reads. That is at, unless the table is
// to be copied again: its cursor then goes back to start_from, and its losses are cleared.
func (j *Job) rewind(at history.Position) history.Position {
	if j.Exceptions.Copies[""] && j.Plan.Source.Cursor != nil {
		at.High = cursorValue(j.Plan.Incremental.Start)
		at.Last = nil
		at.Losses = nil
		at.Accepted = ""
	}
	return at
}

// rewindMember moves the cursor of one of many tables back to its start_from and clears its losses,
// so that the run copies the table as if it were new to the job.
func rewindMember(t *request.Table) {
	at, start := t.Record.Position, cursorValue(t.Plan.Incremental.Start)
	at.Low, at.High = start, start
	at.Losses = nil
	at.Accepted = ""
	t.Joins = true
}

// mayBeStale reports whether the exported rows of a table may be out of date, because the source
// table has been altered since its last commit. Package tablechange must then decide whether to
// copy the table again, even if it has no new rows. previous is the job's last commit.
func mayBeStale(ctx context.Context, t *request.Table, previous *runstate.State) (bool, error) {
	written := t.Record.Written
	job := tablechange.JobOf(t.Plan, false)
	if t.Name == "" {
		written = schema.WrittenBy(previous)
	}
	if written == nil || !job.MayCopy() {
		return false, nil
	}

	// Origins reveal migrations that leave the columns looking the same, such as a rewritten table.
	if src, ok := t.Source.(origin.Source); ok {
		origins, err := src.Origins(ctx)
		if err != nil {
			return false, outcome.SourceFailure(err)
		}
		if job.Migration(*written, origins) != "" {
			return true, nil
		}
	}

	if written.Source == "" {
		return false, nil
	}
	columns, err := t.Source.Infer(ctx)
	if err != nil {
		return false, outcome.SourceFailure(err)
	}
	return schema.DigestOfColumns(columns) != written.Source, nil
}
