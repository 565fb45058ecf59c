package schema

import (
	"context"

	"github.com/clinkctl/clinkctl/pipeline/schema/tablechange"
	"github.com/clinkctl/clinkctl/publish"
)

// jobFor describes the plan for a table that it would alter. The definition of a table that the user has
// created is that user's validation, so the policy is fail unless the job is a mirror or sets another.
// Releases before 0.8 did not mark their tables, so one that they have written to counts as clinkctl's.
func (r *resolution) jobFor(ctx context.Context, t *table) (tablechange.Job, error) {
	job := r.job()
	if !r.Plan.OnlyOwnTables || t.definition.Created || t.sink.Mirrors() {
		return job, nil
	}

	first, err := r.FirstManifest(ctx, t.sink)
	if first == nil || first.Journal >= publish.MarksCreation {
		job.Policy = tablechange.Fail
	}
	return job, err
}
