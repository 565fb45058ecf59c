package schema

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/table/origin"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/schema/tablechange"
	"github.com/clinkctl/clinkctl/runstate"
)

// recordWritten records in the plan what this run writes, for the next run to compare with. It also
// checks whether a difference from the previous run makes the exported rows stale.
func (r *resolution) recordWritten(ctx context.Context) (err error) {
	p := &r.Plan
	job := r.job()
	if _, toTables := p.Records(); !toTables || r.rules.text || len(p.Columns) == 0 {
		return nil
	}

	columns := slices.DeleteFunc(slices.Clone(p.OutputColumns()), func(c runstate.Column) bool { return slices.Contains(r.absent(), c.Name) })
	now := &origin.Written{Source: r.sourceDigest, Key: r.createdKey, Types: map[string]string{}}
	for _, c := range columns {
		now.Types[c.Name] = c.Type
		_, known := r.written.Types[c.Name]
		isNew := r.written.Types != nil && !known
		if isNew || slices.Contains(r.written.Added, c.Name) {
			now.Added = append(now.Added, c.Name)
		}
	}

	for _, t := range r.tables {
		now.Former = append(now.Former, t.former...)
		now.Retyped = append(now.Retyped, t.retyped...)
	}
	now.Revision = r.nextRevision(now.Types)
	now.KeepsTypes = keepsTypes(r)
	p.Resolved.Written = now

	evidence := job.ChangedValues(p.Sinks, r.written, columns)
	if src, ok := r.Source.(origin.Source); ok && job.Position == tablechange.Cursor && slices.ContainsFunc(p.Sinks, plan.Sink.Upserts) {
		now.Origins, err = src.Origins(ctx)
		if err != nil {
			return outcome.SourceFailure(err)
		}
		evidence = cmp.Or(evidence, job.Migration(r.written, now.Origins))
	}

	r.noteVerdict(tablechange.Plan(tablechange.Input{Job: job, Evidence: evidence}))
	return nil
}

// absent returns the columns that the plan keeps although its database has lost them.
func (r *resolution) absent() []string {
	if r.Plan.Source.Format != "" {
		return nil
	}
	return r.Plan.Resolved.Optional
}

// DigestOfColumns identifies the names and types of a source's columns.
func DigestOfColumns(columns []columnar.Column) string {
	var text []byte
	for _, c := range columns {
		text = fmt.Appendf(text, "%q %s,", c.Name, c.Type)
	}
	return runstate.DigestOf(text)
}

// WrittenBy returns what a run of one table has written, or nil if that is not known. For a run of an
// earlier release, it goes by the plan's columns.
func WrittenBy(commit *runstate.State) *origin.Written {
	if commit == nil {
		return nil
	}

	p, _ := plan.Decode(commit.Begun.Plan) // an unreadable plan has no columns
	if p.Resolved.Written != nil || len(p.Columns) == 0 {
		return p.Resolved.Written
	}

	w := &origin.Written{Types: map[string]string{}}
	for _, c := range commit.Begun.Columns {
		if p.Source.Format == "" && slices.Contains(p.Resolved.Optional, c.Name) {
			w.Former = append(w.Former, c.Name)
		} else {
			w.Types[c.Name] = c.Type
		}
	}
	return w
}
