package schema

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
	"github.com/clinkctl/clinkctl/pipeline/sources/typemap"
	"github.com/clinkctl/clinkctl/runstate"
)

// sourceTypes returns what the source's database knows about its columns, or nil if it has none. Each
// column is listed under its name in the source, and under its converted name if the job has one for it.
func (r *resolution) sourceTypes() map[string]typemap.Type {
	src, ok := r.Source.(typemap.Described)
	if !ok {
		return nil
	}

	own := src.SourceTypes()
	types := maps.Clone(own)
	for converted, name := range r.sourceNames {
		if t, ok := own[name]; ok {
			types[converted] = t
		}
	}
	return types
}

// mapTypes declares the columns that match source.type_map, and that the job does not declare itself.
func (r *resolution) mapTypes(ctx context.Context, found []columnar.Column) error {
	p := &r.Plan
	if len(p.Source.TypeMap) == 0 {
		return nil
	}

	keyOf, err := r.typeMatcher(ctx)
	if err != nil {
		return err
	}

	types := r.sourceTypes()
	p.Types = slices.Clone(p.Types) // the tables of a job share them
	p.Resolved.Mapped = map[string]plan.MappedType{}

	var rounded []string
	for _, c := range r.undeclaredColumns(found) {
		own := types[c.Name]
		key := keyOf(c, own)
		if key == "" {
			continue
		}

		d := typemap.Parse(p.Source.TypeMap[key])
		element, _ := columnar.ParseType(d.Type) // decoding the job has checked it
		to := typemap.WithElement(c.Type, element)
		d.Name = c.Name
		d.Type = to.String()

		isRounded := own.Computed && d.Cast == "" && mayNeedRounding(c.Type, own, element)
		if isRounded {
			d.Cast = columnar.CastLossy.String()
			rounded = append(rounded, c.Name+" to "+element.String())
		}
		d.Cast = r.mappedCast(c.Type, to, d.Cast)

		from := c.Type
		if r.rules.text { // only text is sure to hold a value that the sample has not shown
			from = typemap.WithElement(from, columnar.Type{Kind: columnar.String})
		}
		p.Types = append(p.Types, d)
		p.Resolved.Mapped[c.Name] = plan.MappedType{Key: key, From: from.String(), Rounded: isRounded && own.Number != ""}
	}

	if len(rounded) > 0 {
		message.Notef("rounded_column", "rounded the query's computed columns: %s; for another type, use %s",
			outcome.Abbreviate(rounded), advice.Key("source.types")).Log(r.Log)
	}
	return nil
}

// isRetypedAtSource reports whether the map gives a column another type than in the previous export only
// because the source's type has changed. That is a schema change, and not a new declaration.
func (r *resolution) isRetypedAtSource(d runstate.Column) bool {
	mapped, isMapped := r.Plan.Resolved.Mapped[d.Name]
	if !isMapped || r.rules.text {
		return false
	}

	then := r.committedPlan()
	if then == nil || !maps.Equal(then.Source.TypeMap, r.Plan.Source.TypeMap) {
		return false
	}

	at := slices.IndexFunc(then.Columns, named(d.Name))
	if at < 0 || then.Columns[at].Type == d.Type {
		return false
	}

	earlier, wasMapped := then.Resolved.Mapped[d.Name]
	if wasMapped {
		return earlier.Key != mapped.Key || earlier.From != mapped.From
	}
	return !declaresType(*then, d.Name)
}

// remapped returns the columns to which the type map gives another type than they have in earlier files,
// if the job has on_schema_change: extend. Both are defaults, which an upgrade can bring to a running job.
func (r *resolution) remapped(c *comparison) (changed []Difference) {
	p := r.Plan
	if !p.Extend || len(fileSinks(p)) == 0 {
		return nil
	}

	for _, d := range c.diff.Declared {
		if _, isMapped := p.Resolved.Mapped[d.Column]; isMapped {
			changed = append(changed, d)
		}
	}
	return changed
}

// refuseRemapped returns the failure for the result of remapped.
func (r *resolution) refuseRemapped(c *comparison) error {
	changed := r.remapped(c)
	first := changed[0]
	keep := typemap.Flag(r.Plan.Resolved.Mapped[first.Column].Key, first.From)
	return outcome.Failf(outcome.Usage, nil,
		"source.type_map gives columns other types than they have in the files of run %s: %s\n  to keep their types, add: %s%s%s",
		c.run, strings.Join(Diff{Incompatible: changed}.Lines(), "; "), advice.Verbatim(keep), acceptLine, advice.Flags("--on-schema-change add")).
		Because(cause.OfColumns(columnsOf(changed)...))
}

// undeclaredColumns returns those of the source's own columns that the job reads without giving them a
// type. They have the job's spelling of their names.
func (r *resolution) undeclaredColumns(found []columnar.Column) (columns []columnar.Column) {
	p := r.Plan
	if len(p.Selected) > 0 {
		for _, d := range p.Selected {
			if at := r.find(found, d.Name); at >= 0 && d.Type == "" {
				c := found[at]
				c.Name = d.Name
				columns = append(columns, c)
			}
		}
	} else {
		columns = slices.Clone(found)
	}

	declared := map[int]bool{}
	for _, d := range p.Types {
		declared[r.find(found, cmp.Or(d.From, d.Name))] = true
	}
	return slices.DeleteFunc(columns, func(c columnar.Column) bool {
		return changes.IsAdded(c.Name) || declared[r.find(found, c.Name)]
	})
}

// mayNeedRounding reports whether a column's numbers can have more decimal places than a decimal type.
func mayNeedRounding(from columnar.Type, own typemap.Type, to columnar.Type) bool {
	from = typemap.Element(from)
	isUnlimited := own.Number != "" || from.Kind == columnar.Float32 || from.Kind == columnar.Float64
	return to.Kind == columnar.Decimal && (isUnlimited || from.Scale > to.Scale)
}

// mappedCast returns the cast of a mapped column, given that of the map's entry. A key stands for many
// columns, so the default is to check each value instead of refusing the pair of types.
func (r *resolution) mappedCast(from, to columnar.Type, cast string) string {
	isParsed := r.rules.text || r.Plan.Source.Format == "" && from.Kind == columnar.String
	switch {
	case cast == columnar.CastSafe.String():
		return ""
	case cast != "", isParsed, casts(from, to):
		return cast
	}
	return columnar.CastExact.String()
}

// typeMatcher returns a function that finds the key of the type map for a column, or "".
//
// The type of a column in text depends on its sample: prices may all be whole numbers one night. So the
// type that the job's previous export gave the column takes precedence, unless the map has changed since.
func (r *resolution) typeMatcher(ctx context.Context) (func(columnar.Column, typemap.Type) string, error) {
	typeMap := r.Plan.Source.TypeMap

	var recorded []runstate.Column
	isNewMap := false
	if r.rules.text {
		var err error
		if recorded, err = r.recordedColumns(ctx); err != nil {
			return nil, err
		}
		if then := r.committedPlan(); then != nil {
			isNewMap = !maps.Equal(then.Source.TypeMap, typeMap)
		}
	}

	return func(c columnar.Column, own typemap.Type) string {
		key := own.Key(typeMap, c.Type)
		at := slices.IndexFunc(recorded, named(c.Name))
		if at < 0 || recorded[at].Unseen || isNewMap && key != "" {
			return key
		}
		return continuedKey(typeMap, key, recorded[at])
	}, nil
}

// continuedKey returns the key for a column that an earlier export had. sampled is the key that its
// sample matches, or "".
func continuedKey(typeMap map[string]string, sampled string, then runstate.Column) string {
	was, err := columnar.ParseType(then.Type)
	if err != nil {
		return sampled
	}
	yieldsSameType := func(key string) bool { return typemap.Parse(typeMap[key]).Type == typemap.Element(was).String() }

	if sampled != "" && yieldsSameType(sampled) {
		return sampled
	}

	// Only a declaration can have given the column its options, such as cast=lossy.
	for _, key := range slices.Sorted(maps.Keys(typeMap)) {
		options := typemap.Options(typemap.Parse(typeMap[key]))
		if yieldsSameType(key) && len(options) > 0 && slices.Equal(options, typemap.Options(then)) {
			return key
		}
	}
	return typemap.Type{}.Key(typeMap, was)
}
