package schema

import (
	"context"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/inference"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/expr/lineage"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// maxRareColumns is the most inferred columns that hardly any record has.
const maxRareColumns = 1000

// checkRareColumns rejects JSON whose keys are data, since the cost of exporting it grows with the
// square of its size. Jobs that have already exported such columns are exempt.
func (resolver *Resolver) checkRareColumns(spec plan.Plan, found []columnar.Column) error {
	var rare []string
	for _, c := range found {
		if c.Sample != nil && c.Sample.Rare {
			rare = append(rare, fmt.Sprintf("%.40q", c.Name))
		}
	}
	if len(rare) <= maxRareColumns || spec.Source.Detected.Off {
		return nil
	}

	runs, err := resolver.runs(spec, false)
	if err != nil {
		return err
	}
	for _, r := range runs {
		if b := r.Begun(); b != nil && r.View.State.Decision == runstate.Commit {
			if then, err := plan.Decode(b.Plan); err != nil || len(then.Columns) >= len(found) {
				return err
			}
		}
	}
	return outcome.SourceFailure(&format.DataError{File: spec.Source.Path, Offset: format.Unplaced, Advice: advice.Plain(format.AdviceKeys),
		Reason: advice.Textf("the JSON keys look like data, not column names: hardly any records share %s", outcome.Abbreviate(rare))})
}

// warnAboutTypes logs the columns that got their type from the sample, if it says less than the source
// does. With all set, it also logs those that have another type, or that the job does not use.
func (r *resolution) warnAboutTypes(ctx context.Context, now []columnar.Column, all bool) {
	var doubtful []columnar.Column
	for _, c := range now {
		if c.Sample == nil || c.Sample.Warning.IsZero() {
			continue
		}

		isDeclared := c.Declared || slices.ContainsFunc(r.Plan.Types, named(c.Name))
		isHarmless := r.Plan.Copied && !c.Sample.EvenIfCopied
		if isDeclared || isHarmless {
			continue
		}

		if at := slices.IndexFunc(r.Plan.Columns, named(c.Name)); at >= 0 && !all && r.rules.text {
			if chosen, err := plan.ParseColumn(r.Plan.Columns[at]); err == nil && chosen.Type.Kind != c.Type.Kind {
				continue
			}
		}

		if all || !r.isUnused(c.Name) || c.Sample.EvenIfCopied { // the last is about whole records
			doubtful = append(doubtful, c)
		}
	}

	var known []columnar.Column
	if r.OnlyNewRisks && !all {
		known, doubtful = r.splitKnownNotations(ctx, doubtful)
	}
	logSampleWarnings(r.Log, r.Plan, doubtful, message.Warning)
	logSampleWarnings(r.Log, r.Plan, known, message.Notice)
}

// splitKnownNotations separates the columns that are text because of their notation, as they were in the
// job's previous export, from the others. They are exported exactly, so only their first run warns.
func (r *resolution) splitKnownNotations(ctx context.Context, columns []columnar.Column) (known, others []columnar.Column) {
	hasNotation := func(c columnar.Column) bool { return c.Sample.Warning.Code == inference.Notation }
	if !slices.ContainsFunc(columns, hasNotation) {
		return nil, columns
	}

	recorded, _ := r.recordedColumns(ctx) // without them, every column warns
	for _, c := range columns {
		wasText := func(then runstate.Column) bool {
			return then.Name == c.Name && then.Type == columnar.String.String() && !then.Unseen
		}
		if hasNotation(c) && slices.ContainsFunc(recorded, wasText) {
			known = append(known, c)
		} else {
			others = append(others, c)
		}
	}
	return known, others
}

// restated restates a newly inferred type in the terms of the previous run's type, where the
// source can be read as either. Values that do not fit are still rejected when they are read.
func (k evolution) restated(column columnar.Column, then columnar.Type) columnar.Type {
	now := typeFor(column, then)
	_, nowFixed := fixed(now)
	_, thenFixed := fixed(then)

	switch {
	case now.Kind.IsNanos() && !then.Kind.IsNanos() && (!k.text || then.Kind == columnar.String):
		now.Kind = now.Kind.Micros()
	case !k.text:
	case then.Kind.IsNanos():
		now.Kind = now.Kind.Nanos()
	case then.Kind == columnar.Float64 && (nowFixed || now.Kind == columnar.Float64),
		then.Kind == columnar.Int64 && k.fixedSchema && column.Sample != nil && column.Sample.Integral:
		return then
	case now.Kind == columnar.Float64 && now.Precision > 0 && thenFixed:
		now.Kind = columnar.Decimal
	}
	return now
}

// typeFor returns a column's inferred type, or its alternative if the known type is of another kind.
func typeFor(c columnar.Column, known columnar.Type) columnar.Type {
	if c.Sample == nil || c.Sample.Alternative == nil || c.Type.Kind == known.Kind.Micros() {
		return c.Type
	}
	return *c.Sample.Alternative
}

// isUnused reports whether the select list leaves out a column that no expression reads.
func (r *resolution) isUnused(column string) bool {
	return !lineage.Parse(r.Plan.Where, r.Plan.Select).Needs(column)
}
