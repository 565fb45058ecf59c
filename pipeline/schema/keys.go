package schema

import (
	"context"
	"regexp"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/runstate"
)

// fixKeyTypes sets the types of the undeclared key columns of a text source, so that the bytes of a key
// do not depend on the other rows. It returns the keys that must take the text of any JSON value.
func (r *resolution) fixKeyTypes(ctx context.Context, now []columnar.Column) (lenient []string, _ error) {
	keys := r.inferredKeys(now)
	if len(keys) == 0 {
		return nil, nil
	}

	recorded, err := r.recordedColumns(ctx)
	if err != nil {
		return nil, err
	}

	for _, c := range keys {
		var was columnar.Column
		if at := slices.IndexFunc(recorded, named(c.Name)); at >= 0 && !recorded[at].Unseen {
			if was, err = plan.ParseColumn(recorded[at]); err != nil {
				return nil, err
			}
		}

		t := r.keyType(c.Type, was.Type)
		if t.Kind == 0 {
			continue
		}

		c.Type = t
		c.Declared = true
		c.Sample = nil
		if t.Kind == columnar.String && !r.rules.untyped {
			lenient = append(lenient, c.Name)
		}
	}
	return lenient, nil
}

// keyType returns the type of a key given its inferred and its recorded type, or Kind 0 for the inferred one.
func (r *resolution) keyType(now, was columnar.Type) columnar.Type {
	text := columnar.Type{Kind: columnar.String}
	inferred := columnar.Type{}
	reinferred := r.Plan.OnlyUpserts() // no earlier output binds the type

	switch {
	case was.Kind == 0, was.Kind == columnar.Int64 && reinferred:
		// An integer has only one spelling, so it can stay a number.
		if now.Kind == 0 || now.Kind == columnar.Int64 || r.rules.fixedSchema && !hasFraction(now) {
			return inferred
		}
		return text
	case was.Kind == columnar.JSON && r.rules.untyped:
		return text
	case reinferred && hasFraction(was) && hasFraction(now): // these sinks remove a number's trailing zeros
		return inferred
	}
	return was
}

func hasFraction(t columnar.Type) bool {
	return t.Kind == columnar.Decimal || t.Kind == columnar.Float64
}

// inferredKeys returns the columns that identify a record at some sink, and whose type nothing else
// decides. An expression would change its meaning with the type.
func (r *resolution) inferredKeys(now []columnar.Column) (keys []*columnar.Column) {
	p := r.Plan
	hasDecimalCommas := r.rules.fixedSchema && p.Source.EffectiveOptions()["decimal"] == ","
	if !r.rules.text || p.Select != "" || hasDecimalCommas {
		return nil
	}

	var names []string
	for _, s := range p.RowSinks() {
		if backend, err := r.Catalog.Backend(s.To); err == nil && backend.Capabilities != nil {
			names = append(names, backend.Capabilities(s.Place()).Identifiers...)
		}

		// A number would make one key of 3.1 and 3.10.
		for _, c := range now {
			if s.Upserts() && slices.Contains(s.Records.PrimaryKey, c.Name) && hasFraction(c.Type) && r.notations[c.Name].Decimal == "" {
				names = append(names, c.Name)
			}
		}
	}

	for i, c := range now {
		typedByTable := slices.ContainsFunc(r.tables, func(t *table) bool {
			at := t.find(c.Name)
			return at >= 0 && t.columns[at].Type.Kind != 0 || t.infers(c.Name)
		})
		if slices.Contains(names, c.Name) && !c.Declared && !c.Type.Kind.Nested() && !typedByTable && !mentions(p.Where, c.Name) {
			keys = append(keys, &now[i])
		}
	}
	return keys
}

// mentions reports whether an expression may refer to a column.
func mentions(expression, name string) bool {
	return regexp.MustCompile(`(?i)(^|\W)` + regexp.QuoteMeta(name) + `($|\W)`).MatchString(expression)
}

// recordedColumns returns the columns of the job's latest export that has rows, or nil.
func (r *resolution) recordedColumns(ctx context.Context) (columns []runstate.Column, _ error) {
	runs, err := r.runs(r.Plan, false)
	if err != nil {
		return nil, err
	}

	for _, e := range slices.Backward(r.Store.WithCommit(runs, r.Latest)) {
		then, err := r.comparablePlan(e)
		if err != nil {
			return nil, err
		}
		if then != nil && !wroteNothing(e.View.State, *then) {
			return then.Columns, nil
		}
	}

	if x := r.previous.closest(ctx); x != nil && (x.Relevance == history.Own || r.rules.frozen) {
		for _, c := range x.Manifest.Columns {
			columns = append(columns, runstate.Column{Name: c.Name, Type: c.Type, Unseen: c.Unseen})
		}
	}
	return columns, nil
}
