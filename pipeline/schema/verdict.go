package schema

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/schema/tablechange"
	"github.com/clinkctl/clinkctl/stage"
)

// This file turns a verdict of tablechange.Plan into the run's plan, its warnings and its errors.

// noteVerdict keeps the first verdict that finds the table's earlier rows stale.
func (r *resolution) noteVerdict(v tablechange.Verdict) {
	if r.Stale == "" {
		r.Stale = v.Stale
		r.NeedsCopy = v.Action == tablechange.Copy
	}
}

// adoptEdits applies a verdict's edits of the table's definition to the change and the plan.
func (f *fitting) adoptEdits(v tablechange.Verdict) error {
	r := f.r
	t := f.table
	c := &f.change

	c.loosen = v.Before
	c.tighten = v.After
	c.pending = v.Pending
	c.optional = v.BeforeIsOptional
	c.Redefined = f.differences(v, v.Redefined)
	t.edited = v.Edited()
	t.former = v.Former
	t.retyped = append(t.retyped, v.Retyped...)

	for _, name := range v.Misfits {
		changed := v.Types[name]
		now := changed.Source.Type
		if was, known := r.written.Types[name]; known && was != now.String() && !tablechange.IsWidening(changed.Stored, now) {
			message.Warnf("narrow_column", "column %s is now %s, but its table keeps %s, so a value that does not fit will fail the run; alter the table, or use %s",
				name, changed.To, changed.From, advice.Flags("--on-schema-change follow")).
				AboutOutput().Log(r.Log, "destination", t.sink.To)
		}
		if now.Kind == columnar.String {
			r.requireExact(changed.Source, storedType(changed.From, changed.Stored))
		}
	}

	if v.Replaces {
		return r.adoptDefinition(t, c, v.NewKey)
	}
	r.tightenAfterLoad(t.sink, v.After)
	return nil
}

// adoptWidths records a verdict's outcome for the narrow and nested columns, and warns about the
// columns that stay too narrow.
func (f *fitting) adoptWidths(v tablechange.Verdict) {
	r := f.r
	c := &f.change
	to := f.table.sink.To

	var possible []string
	for _, d := range f.narrow {
		switch v.Widths[d.Column] {
		case 0:
			continue
		case tablechange.Widens:
			c.Widened = append(c.Widened, d)
			continue
		case tablechange.CouldWiden:
			possible = append(possible, d.Column)
		case tablechange.MayOverflow:
			message.Warnf("narrow_column", "%s; a value that does not fit will fail the run", f.widenRefusals[d.Column].Error()).
				Log(r.Log, "destination", to)
		case tablechange.RejectsRows:
			r.warnAboutMisfits([]Difference{d})
		}
		c.Incompatible = append(c.Incompatible, d)
	}
	if len(possible) > 0 {
		message.Warnf("narrow_column", "some values do not fit the table; %s widens its columns", advice.Flags("--on-schema-change extend")).
			AboutOutput().Log(r.Log, "columns", outcome.Abbreviate(possible), "destination", to)
	}

	c.Widened = append(c.Widened, slices.DeleteFunc(f.grown, func(d Difference) bool { return slices.Contains(f.table.edited, d.Column) })...)
}

// refuse returns the error for a verdict that stops the job.
func (f *fitting) refuse(ctx context.Context, v tablechange.Verdict) error {
	r := f.r
	t := f.table
	c := &f.change

	switch v.Refusal.Cause {
	case tablechange.ServerRefuses:
		return f.beforeRefusal
	case tablechange.FixedType:
		return r.cannotWiden(ctx, t, f.differences(v, v.Refusal.Columns), f.beforeRefusal.Error())
	}

	defer func() { r.Compared = append(r.Compared, *c) }() // for ExplainDrift
	statements, err := r.tryAlter(ctx, t, c.Added)
	if err != nil {
		return err
	}

	if v.Refusal.Cause == tablechange.TooNarrow {
		var reasons []string
		for _, name := range v.Refusal.Columns {
			reasons = append(reasons, f.widenRefusals[name].Error())
		}
		return r.cannotWiden(ctx, t, f.narrowColumns(v.Refusal.Columns...), strings.Join(reasons, "; "))
	}

	related := v.Refusal.Cause == tablechange.NewColumns
	if related && c.redefiner != nil {
		c.unadded = statements
	}
	return f.lacksColumns(related)
}

// refuseGrowth returns the error for nested columns that a table of the user's would have to extend.
func (f *fitting) refuseGrowth() error {
	names := columnsOf(f.grown)
	return stage.Refuse(cause.OfColumns(names...).Mark(advice.Errorf("the source has new or wider fields in %s, and clinkctl has not created the table%s%s",
		outcome.Abbreviate(names), acceptLine, advice.Flags("--on-schema-change extend"))))
}

// unmatchedKey returns the error for a refusal that is about the table's key, or else nil.
func unmatchedKey(refusal tablechange.Refusal) error {
	switch refusal.Cause {
	case tablechange.UnmatchedKey:
		return stage.Refuse(cause.Columns.Mark(fmt.Errorf("%s, so its rows may no longer match the source's; rename, convert or add the column as the source's migration did, "+
			"or else delete the table's rows and give it the new key, and run the job again", refusal.Detail)))
	case tablechange.OtherIdentifiers:
		return stage.Refuse(cause.Columns.Mark(errors.New("the primary key differs from the table's identifier fields, so its rows may no longer match the source's; " +
			"change those fields if the rows already have the new key's values, or else load a new table")))
	}
	return nil
}

// adoptDefinition prepares the plan's sink for a load after which its table has the wanted definition.
func (r *resolution) adoptDefinition(t *table, c *Change, newKey bool) error {
	p := &r.Plan
	p.Sinks = slices.Clone(p.Sinks)
	s := &p.Sinks[slices.IndexFunc(p.Sinks, func(s plan.Sink) bool { return s.To == t.sink.To })]

	if atomic, ok := t.redefiner.(features.CommitRedefiner); ok {
		edits := c.tighten
		edits.Relax = c.loosen.Relax
		edits.DropKey = c.loosen.DropKey
		for _, name := range c.loosen.Widen {
			if !slices.Contains(edits.Convert, name) {
				edits.Convert = append(edits.Convert, name)
			}
		}
		if !edits.IsEmpty() {
			r.recordShape(t.sink)
			s.Shape = atomic.InCommit(s.Place(), edits).Shape
		}
		c.loosen = features.Edits{}
		c.tighten = features.Edits{Convert: edits.Convert}
		return nil
	}

	r.tightenAfterLoad(*s, c.tighten)
	if !newKey || !s.Upserts() {
		return nil
	}

	// Until the old rows are gone, the table may not be able to have the key that an upsert needs.
	backend, err := r.Catalog.Backend(s.To)
	if err != nil {
		return err
	}

	r.recordShape(t.sink)
	s.Shape = maps.Clone(s.Shape)
	delete(s.Shape, "primary_key")
	if !s.Mirrors() {
		s.Shape = map[string]any{"mode": "replace"}
	}
	s.Records = new(backend.Capabilities(s.Place()))
	return nil
}

// tightenAfterLoad journals the edits that a table gets once the run's rows are in it.
func (r *resolution) tightenAfterLoad(s plan.Sink, edits features.Edits) {
	if edits.IsEmpty() {
		return
	}
	if r.Plan.Resolved.Tighten == nil {
		r.Plan.Resolved.Tighten = map[string]features.Edits{}
	}
	r.Plan.Resolved.Tighten[s.To] = edits
}

// recordShape keeps a sink's Shape before the run changes it, so that the run still matches its job.
func (r *resolution) recordShape(s plan.Sink) {
	if r.Plan.Resolved.Shapes == nil {
		r.Plan.Resolved.Shapes = map[string]map[string]any{}
	}
	if _, isRecorded := r.Plan.Resolved.Shapes[s.To]; !isRecorded {
		r.Plan.Resolved.Shapes[s.To] = s.Shape
	}
}
