package position

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/table/origin"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/internal/records/history"
	"github.com/clinkctl/clinkctl/pipeline/internal/schema"
	"github.com/clinkctl/clinkctl/pipeline/internal/schema/tablechange"
	"github.com/clinkctl/clinkctl/runstate"
)

// rewind moves the cursor of a job's only table back to its start, if it is to be copied.
func (j *Job) rewind(at history.Position) history.Position {
	if j.Exceptions.Copies[""] && j.Plan.Source.Cursor != nil {
		at.High = cursorValue(j.Plan.Incremental.Start)
		at.Last = nil
		at.Losses = nil
		at.Accepted = ""
	}
	return at
}

// rewindMember is rewind for one of many tables.
func rewindMember(t *request.Table) {
	at, start := t.Record.Position, cursorValue(t.Plan.Incremental.Start)
	at.Low, at.High = start, start
	at.Losses = nil
	at.Accepted = ""
	t.Joins = true
}

// mayBeStale reports whether a table without new rows still needs a verdict, because its source has other
// columns or origins than at its last commit. previous is the job's.
func mayBeStale(ctx context.Context, t *request.Table, previous *runstate.State) (bool, error) {
	written := t.Record.Written
	job := tablechange.JobOf(t.Plan, false)
	if t.Name == "" {
		written = schema.WrittenBy(previous)
	}
	if written == nil || !job.MayCopy() {
		return false, nil
	}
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
