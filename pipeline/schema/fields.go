package schema

import (
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/table/widen"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/stage"
)

// fieldRules control how the new fields of a struct are handled.
type fieldRules struct {
	add    bool // the job accepts them
	defers bool // those without values stay out, as in canDefer
	evolve bool // so do those of a new struct
	masked bool // the job masks some fields, and a new one may be one of those, renamed
}

func (r *resolution) fieldRules() fieldRules {
	p := r.Plan
	items, _ := sqlparse.ParseItems(p.Select) // validation reports the error
	return fieldRules{
		add:    p.AddColumns,
		defers: p.AddColumns && p.Source.Options["extra"] != "fail" && r.canDefer(columnar.Column{}),
		evolve: p.Evolve,
		masked: slices.ContainsFunc(items, func(item sqlparse.Item) bool {
			e := item.Expr
			return e.Op == sqlparse.Star && e.Text != "" && len(e.Exclude)+len(e.Replace) > 0
		}),
	}
}

// growth returns the rules by which a known type gains the fields of c.
func (k evolution) growth(c columnar.Column) widen.Nested {
	return widen.Nested{Add: func(t columnar.Type) (columnar.Type, bool) {
		if c.Declared {
			return t, true
		}
		return k.withHeadroom(k.withoutDeferred(t)), !k.fields.masked && !k.defersField(t)
	}}
}

func (k evolution) defersField(t columnar.Type) bool { return k.fields.defers && t.Kind == 0 }

// withoutDeferred returns a new type without the fields that wait for a value. Like a row, a struct
// keeps them if it has no others.
func (k evolution) withoutDeferred(t columnar.Type) columnar.Type {
	var kept []columnar.Column
	for _, f := range t.Fields {
		if !k.defersField(f.Type) {
			f.Type = k.withoutDeferred(f.Type)
			kept = append(kept, f)
		}
	}
	if k.fields.evolve && kept != nil {
		t.Fields = kept
	}
	return t
}

// grownColumns returns the changes that the job makes inside the nested columns of a table. It fails if the
// table lacks fields that the job may neither add nor ignore.
func (r *resolution) grownColumns(t *table, columns []columnar.Column) (grown []Difference, _ error) {
	if !r.rules.text && r.job().TakesDefinition(t.sink) { // they take the source's types instead
		return nil, nil
	}

	for _, c := range columns {
		at := t.find(c.Name)
		if at < 0 || !hasStruct(t.columns[at].Type) {
			continue
		}

		own := t.columns[at]
		rules := r.rules.growth(c)
		if r.Plan.Evolve && !r.rules.frozen {
			rules.Widen = promotion(r.rules.text && !c.Declared)
		}

		switch to, added := rules.Merge(c.Name, own.Type, c.Type); {
		case to.Equal(own.Type):
		case r.Plan.AddColumns:
			grown = append(grown, Difference{Column: c.Name, From: own.Type.String(), To: to.String(), NewFields: added,
				source: c, change: stage.ColumnChange{Name: c.Name, Type: to}})
		case len(added) > 0 && r.Plan.Source.Options["extra"] != "ignore":
			return nil, stage.Refuse(advice.Errorf("the table lacks the nested fields %s; %s adds them, and %s leaves them out",
				outcome.Abbreviate(added), advice.Flags("--on-schema-change add"), advice.Key("select")))
		}
	}
	return grown, nil
}

// onlyAddsFields reports whether one type is another with more nested fields.
func onlyAddsFields(was, now string) bool {
	before, _ := columnar.ParseType(was) // an invalid type gains no fields
	after, _ := columnar.ParseType(now)
	grown, added := widen.Nested{}.Merge("", before, after)
	return added != nil && grown.Equal(after)
}

func hasStruct(t columnar.Type) bool {
	return t.Kind == columnar.Struct || t.Kind == columnar.List && hasStruct(t.Fields[0].Type)
}

// promotion returns the rule by which a table widens a nested number without rewriting rows. A
// sample gives the digits only of decimals.
func promotion(sampled bool) func(own, other columnar.Type) (columnar.Type, bool) {
	return func(own, other columnar.Type) (columnar.Type, bool) {
		t, ok := widen.Number(own, other)
		if t.Kind != columnar.Decimal {
			return t, ok && !sampled
		}
		inPlace := own.Kind == columnar.Decimal && t.Scale == own.Scale && t.Precision <= columnar.MaxPrecision
		return t, ok && inPlace && (!sampled || other.Kind == columnar.Decimal)
	}
}

func newFieldsOf(differences []Difference) (paths []string) {
	for _, d := range differences {
		paths = append(paths, d.NewFields...)
	}
	return paths
}
