package export

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/capacity"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/indexes"
	"github.com/clinkctl/clinkctl/runstate"
)

// results completes the request's result from the command's last ending, closes the position
// tracker and maintains idle tables. It returns the results of the job's other runs, and then the
// request's.
func (c *command) results(ctx context.Context, last ending) []outcome.Result {
	req, r := c.req, last.result
	if r == nil {
		r = new(outcome.FailedExport(c.spec.Name, req.Key, last.err))
	}
	if r.Code == outcome.Done && r.Outcome == runstate.Done && r.Run != req.Run {
		c.compareWithCommitted(ctx, r)
	}

	// Two failures mean that the key is exported after all: every destination has it, though from
	// different runs, or it is a past key that was committed before the job was edited.
	if reloaded := c.presentEverywhere(ctx, req, r.Err()); reloaded != nil {
		r = reloaded
	}
	if errors.As(r.Err(), new(run.EditedError)) {
		r = &outcome.Result{Job: c.spec.Name, Key: req.Key, Already: true}
	}

	// Add explanations and remedies to a failure.
	if r.Err() != nil {
		r.Failed(capacity.AdviseFullSpool(req.Plan, c.Sinks.LocalSpool(), r.Err()))
		r.Failed(c.Schema.ExplainDrift(ctx, c.compared, c.tracker.Advise(req, r.Err())))
	}
	if r.Err() != nil && c.tables != nil {
		r.Failed(c.tables.Advise(c.explainViews(r.Err())))
	}
	if r.Next == nil && c.needsOverwrite(r) {
		r.Next = overwriteCommand(req)
	}

	r = c.includeEarlierParts(r)
	c.reportEarlyKey(r)

	// Deleted output is normal if a catch-up's range of keys is longer than the retention.
	if req.Plan.CatchUp && r.Reports(run.DeletedOutput) {
		r.Warnings = nil
	}

	// Monitoring tells jobs of one name apart by their sinks, so list those even without a run.
	if r.UpToDate && r.Run == "" {
		for _, s := range req.Plan.RowSinks() {
			r.Sinks = append(r.Sinks, s.To)
		}
	}

	c.removeReplacedManifests(ctx, r)
	c.tracker.Close(ctx, req, r)
	c.archiveKeys(ctx, r)
	c.addFindings(ctx, r)
	c.maintainIdle(ctx, r)
	if c.missing == nil {
		builder := indexes.Builder{Env: c.Env, Sinks: c.Sinks, Request: req, Tables: c.tables, Copied: c.copied}
		builder.Build(ctx, r)
	}

	// A new commit may change what can be done about the other runs that are suspended.
	if r.Outcome == runstate.Done && !r.Already {
		c.Runner.Reassess(ctx, c.others)
	}

	for _, id := range slices.Sorted(maps.Keys(c.tried)) {
		if err := c.tried[id]; err != nil {
			unreadable := outcome.FailedExport(c.spec.Name, "", err)
			unreadable.Run = id
			c.others = append(c.others, unreadable)
		}
	}

	r.Warn(c.warnings...)
	return append(c.others, *r)
}

// needsOverwrite reports whether a request has failed because rows of its key were declared lost, and
// --overwrite is sure to repair that. Not every destination can replace a single file.
func (c *command) needsOverwrite(r *outcome.Result) bool {
	if r.Key == "" || r.Cause() != cause.Partial || r.State() == nil {
		return false
	}

	isSingleFile := func(s plan.Sink) bool { return s.Place().File != "" }
	return outcome.OverwriteRedoes(r.State().Begun) && !slices.ContainsFunc(c.req.Plan.Sinks, isSingleFile)
}

// compareWithCommitted reports in r what the request asks for that an earlier run, which satisfied
// it, did not deliver.
func (c *command) compareWithCommitted(ctx context.Context, r *outcome.Result) {
	b := r.State().Begun
	for _, s := range c.req.Plan.Of(b.Export()).Sinks {
		then, err := sinks.SinkOf(b, runstate.SinkID{To: s.To})
		if err != nil {
			continue
		}
		otherTrigger := s.Naming.Trigger != "" && s.Naming.Trigger != then.Naming.Trigger
		if s.Naming.File != then.Naming.File || otherTrigger {
			r.Warn(message.Warnf("other_settings", "run %s started with another file_name or marker, so its files in %s keep their names",
				b.Run, s.To))
		}
		if s.Marker != "" && s.Marker != then.Marker {
			r.Warn(message.Warnf("other_settings", "the marker %s was not written, because run %s started without it", s.Marker, b.Run))
		}
	}

	if c.req.Found != nil {
		policyOf(c.req).compare(ctx, c.Exporter, r)
	}
}

// includeEarlierParts returns the result for all parts of an export that takes several commits,
// given the result of the last part. If that part has failed, the earlier ones get a result of
// their own in c.others.
func (c *command) includeEarlierParts(last *outcome.Result) *outcome.Result {
	err := last.Err()
	switch {
	case c.total == nil:
		return last
	case err != nil:
		parts := "ranges"
		if c.spec.CapturesChanges() {
			parts = "steps"
		} else if c.spec.Source.Traits().Files {
			parts = "files"
		}
		again := "The same command"
		if c.resyncs {
			again += " without --resync"
		}
		last.Failed(outcome.Failf(outcome.CodeOf(err), last.Next, "%w\nEarlier %s are committed, up to %s. %s continues from there",
			err, parts, c.total.State().Begun.Position.Describe(), again).Because(outcome.ReasonOf(err)))
	case last.UpToDate: // another process has loaded the rest
		return c.total
	case last.Outcome == runstate.Done:
		return c.withEarlierParts(*last)
	}

	c.others = append(c.others, *c.total)
	return last
}

// withEarlierParts returns r with the counts and warnings of the earlier parts, c.total, added.
func (c *command) withEarlierParts(r outcome.Result) *outcome.Result {
	t := c.total
	if t == nil {
		return &r
	}

	r.Rows += t.Rows
	r.Rejected += t.Rejected
	r.Filtered += t.Filtered
	r.Handles += t.Handles
	r.Bytes += t.Bytes
	r.Removed = slices.Concat(t.Removed, r.Removed)
	r.Tables = outcome.SumTables(t.Tables, r.Tables)

	newWarnings := slices.DeleteFunc(r.Warnings, func(m message.Message) bool { return slices.ContainsFunc(t.Warnings, m.Repeats) })
	r.Warnings = slices.Concat(t.Warnings, newWarnings)

	for _, earlier := range t.Changes {
		i := slices.IndexFunc(r.Changes, func(o outcome.SinkChanges) bool { return o.To == earlier.To })
		if i < 0 {
			r.Changes = append(r.Changes, earlier)
			continue
		}
		sum := &r.Changes[i]
		sum.Upserts += earlier.Upserts
		sum.Deletes += earlier.Deletes
		sum.Netted += earlier.Netted
		sum.Skipped += earlier.Skipped
		sum.Reinserted += earlier.Reinserted
	}
	return &r
}
