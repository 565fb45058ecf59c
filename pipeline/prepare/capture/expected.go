package capture

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
)

// Expect implements position.Expecter. It holds the log's lock until Release, and skips the tables that
// the next run would copy.
func (c *Tracker) Expect(ctx context.Context, j *position.Job, from position.Start) (*request.Tables, []*position.Expected, error) {
	skipped := map[string]string{} // why a table is skipped, by Ref
	for _, unfinished := range from.At.Unfinished {
		skipped[unfinished.Table] = fmt.Sprintf("its copy is %d%% complete", unfinished.Percent())
	}

	exceptions := j.Exceptions
	exceptions.Waiting.Disabled = true // the wait would keep the job's runs from taking the log's lock
	attempt := 0
	for {
		tables := j.Stay(from).Tables
		tables.Root.Exceptions = exceptions
		all, err := c.tryExpect(ctx, j, from, tables, skipped)

		diverged, _ := errors.AsType[*changes.Diverged](err)
		var replanned bool
		exceptions, replanned = tables.Replan(err, 0)
		switch {
		case errors.Is(err, changes.ErrRetry) && attempt < retries:
			attempt++
		case replanned:
		// Try again with the new exceptions.
		case diverged == nil:
			return tables, all, logFailure(err)
		case diverged.Log != "":
			return nil, nil, c.divergenceError(j, diverged)
		default:
			// Try again without the tables that need a copy.
			maps.Copy(skipped, diverged.Tables)
		}
	}
}

// tryExpect makes one attempt to read the log and take a snapshot for a comparison. It leaves out
// the tables for which skipped has a reason, but describes all tables in its result.
func (c *Tracker) tryExpect(
	ctx context.Context, j *position.Job, from position.Start, tables *request.Tables, skipped map[string]string,
) (all []*position.Expected, err error) {
	if err := c.open(j, from); err != nil {
		return nil, err
	}

	// A dry run would not read any rows. Compare does, and also modifies nothing.
	c.request.DryRun, c.request.Compare = false, true
	c.mirrors.readOnly = true
	releaseMirrors := c.mirrors.use(tables)
	defer releaseMirrors()

	if err := c.nextBatch(ctx, from, tables); err != nil {
		return nil, err
	}
	listed := slices.Clone(tables.All)
	tables.LeaveOut(func(t *request.Table) bool { return skipped[t.Listed.Ref] != "" })
	if len(tables.All) > 0 {
		err = tables.Begin(ctx, c.batch)
	}

	w := c.batch.Window()
	for _, t := range listed {
		ref := t.Listed.Ref
		all = append(all, &position.Expected{Table: t, Skipped: skipped[ref], Pending: w.Changed[ref]})
	}
	if len(all) > 0 {
		all[0].Warnings = w.Warnings // each names its own table
	}
	return all, err
}

// Repair returns the --resync command that copies the given tables again.
func (c *Tracker) Repair(j *position.Job, tables []*request.Table) string {
	var names []string
	for _, t := range tables {
		names = append(names, t.Name)
	}
	return c.resyncCommand(&j.Request, names...).String()
}
