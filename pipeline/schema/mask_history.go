package schema

import (
	"cmp"
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/table/masking"
	"github.com/clinkctl/clinkctl/internal/table/origin"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/expr/lineage"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// fitMasks compares the source's columns with those of the job's previous export, and makes the masks
// follow those that were renamed; see tableset.MaskedTable.
func (r *resolution) fitMasks(ctx context.Context, found []columnar.Column) error {
	p := &r.Plan
	t := tableset.MaskedTable{Source: p.Source, Unmasked: p.Unmasked}
	t.Rule = plan.TableRule{Select: p.Select, Selected: p.Selected, Types: p.Types}
	if len(r.Rules) > 0 {
		t.JobSelect = r.Rules[len(r.Rules)-1].Select
	}

	if len(lineage.Masks(p.Select))+len(lineage.Masks(t.JobSelect)) == 0 {
		return nil
	}

	for _, c := range found {
		t.Table.Columns = append(t.Table.Columns, c.Name)
	}
	if column := r.Listed.Unlisted(t.Table.Columns); column != "" {
		return outcome.Failf(outcome.Unavailable, nil, "the table gained the column %s while the run started; run the command again", column).
			Because(cause.AlteredAtStart)
	}

	if p.Select == "" || r.MasksAreFitted || len(found) == 0 {
		return nil
	}

	if err := r.numberColumns(ctx, &t.Table); err != nil {
		return outcome.SourceFailure(err)
	}
	was, err := cmp.Or(r.withHistory, r.Resolver).lastReading(ctx, *p)
	if err != nil {
		return err
	}

	record := t.RecordOf(was.SourceColumns, was.Masked)
	record.Others = append(record.Others, was.DeferredColumns...)
	fitted, err := t.Fit(record)
	if err != nil {
		return outcome.Fail(outcome.Usage, nil, err).Because(cause.LostMask)
	}
	if err := r.checkEachFile(ctx, t, record, fitted.Record); err != nil {
		return err
	}
	if fitted.Notice != "" {
		message.Warnf("extended_mask", "%s", fitted.Notice).Log(r.Log)
	}

	p.Select = fitted.Select
	if now := fitted.Record; len(now.Numbers)+len(now.Follows) > 0 { // the plan's columns have the rest
		p.Resolved.Masked = &now.Tracking
	}
	return nil
}

// checkEachFile applies the rule for new columns to each file, because their merged columns hide what one
// lacks, and its order. In a first run, a column is new unless every file has it. That does not hold for
// JSON, whose keys are often optional, so checkMaskedRenames judges those by their values.
func (r *resolution) checkEachFile(ctx context.Context, t tableset.MaskedTable, was, now masking.Record) error {
	files, hasFiles := r.Source.(source.LayoutLister)
	isFirst := len(was.Columns)+len(was.Others) == 0
	hasOwnKeys := r.rules.text && !r.rules.untyped
	hasNewColumns := slices.ContainsFunc(now.Others, func(name string) bool { return !slices.Contains(was.Others, name) })
	if !hasFiles || !hasNewColumns || isFirst && hasOwnKeys {
		return nil
	}

	found, err := files.Layouts(ctx)
	if err != nil {
		return outcome.SourceFailure(err)
	}
	if len(found) == 1 && found[0].Count == 1 {
		return nil
	}

	var layouts [][]string
	for _, l := range found {
		layouts = append(layouts, l.Names)
	}
	if isFirst {
		was = t.Shared(now, layouts)
	}

	for _, t.Table.Columns = range layouts {
		if _, err := t.Fit(was); err != nil {
			return outcome.Fail(outcome.Usage, nil, err).Because(cause.LostMask)
		}
	}
	return nil
}

// numberColumns sets the ID and Numbers of a source that reads one table of a database.
func (r *resolution) numberColumns(ctx context.Context, t *tableset.Table) error {
	src, isDatabase := r.Source.(origin.Source)
	if !isDatabase || r.Listed.Numbers != nil {
		t.ID = r.Listed.ID
		t.Numbers = r.Listed.Numbers
		return nil
	}

	origins, err := src.Origins(ctx)
	if err != nil || len(origins) != 1 {
		return err
	}

	t.ID = origins[0].ID
	t.Numbers = map[string]int{}
	for _, c := range origins[0].Columns {
		t.Numbers[c.Name] = c.Number
	}
	return nil
}

// lastReading returns how the job's latest export has read its source, according to the state or else a
// destination. It is zero if there is none.
func (resolver *Resolver) lastReading(ctx context.Context, p plan.Plan) (publish.Reading, error) {
	runs, err := resolver.runs(p, false)
	if err != nil {
		return publish.Reading{}, err
	}
	for _, e := range slices.Backward(resolver.Store.WithCommit(runs, resolver.Latest)) {
		if !e.Committed() {
			continue
		}
		if reading := withColumns(publish.ReadingOf(e.Begun()), e.Begun().Columns); len(reading.SourceColumns) > 0 {
			return reading, nil
		}
	}

	for _, s := range p.RowSinks() {
		m, err := resolver.lastManifest(ctx, p, s)
		if err != nil {
			return publish.Reading{}, outcome.DestinationFailure(s.To, err)
		}
		if m != nil {
			return withColumns(m.Reading, m.Columns), nil
		}
	}
	return publish.Reading{}, nil
}

// withColumns completes the reading of an export that had no select list.
func withColumns(reading publish.Reading, exported []runstate.Column) publish.Reading {
	if reading.SourceColumns == nil {
		reading.SourceColumns = exported
	}
	return reading
}

// lastManifest returns the manifest of a destination's latest export of the plan's job or source, or nil.
func (resolver *Resolver) lastManifest(ctx context.Context, p plan.Plan, s plan.Sink) (*publish.Manifest, error) {
	if s.Records == nil {
		x, _ := resolver.Previous(ctx, p, s) // comparing the columns warns about unreadable manifests
		if x == nil || x.Relevance < history.SameSource {
			return nil, nil
		}
		return x.Manifest, nil
	}

	ledger, err := resolver.OpenLedger(ctx, []plan.Sink{s}, true)
	defer ledger.Release()
	if err != nil || len(ledger.Open) == 0 {
		return nil, nil // opening the sink reports the error
	}

	for m, err := range ledger.ExportsAfter(ctx, 0, "") {
		if err != nil || m.Job == p.Name || m.Origin == p.Origin {
			return m, err
		}
	}
	return nil, nil
}
