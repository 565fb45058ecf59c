package schema

import (
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// evolution keeps a job's inferred schema stable from run to run.
type evolution struct {
	text        bool // source types are inferred from text
	untyped     bool // the source does not distinguish strings from other values
	fixedSchema bool // the output stores a schema, which must match across files
}

func (resolver *Resolver) evolution(p plan.Plan) (k evolution, err error) {
	var src format.Format // nil for a database
	if p.Source.Format != "" {
		if src, err = resolver.Catalog.Format(p.Source.Format, p.Source.Options); err != nil {
			return k, err
		}
	}
	_, k.text = src.(format.Inferrer)
	_, k.untyped = src.(format.Untyped)
	for _, s := range p.Sinks {
		if s.Records != nil { // as for Parquet, leave room in the types of a table that may be created
			backend, err := resolver.Catalog.Backend(s.To)
			k.fixedSchema = k.fixedSchema || err == nil && backend.Columns != nil
			continue
		}
		w, err := resolver.Sinks.Writer(s)
		if err != nil {
			return k, err
		}
		if _, text := w.(format.Text); !text {
			k.fixedSchema = true
		}
	}
	return k, nil
}

// room widens an inferred type to leave room for later values. An unknown type becomes string.
func (k evolution) room(t columnar.Type) columnar.Type {
	if k.text || t.Kind == 0 {
		return format.Room(t, k.fixedSchema)
	}
	return t
}

// fresh returns the columns for a job's first run.
func (k evolution) fresh(now []columnar.Column) []runstate.Column {
	columns := []runstate.Column{}
	for _, c := range now {
		columns = append(columns, runstate.Column{Name: c.Name, Type: k.room(c.Type).String(), Required: c.Required, Unseen: c.Type.Kind == 0})
	}
	return columns
}

// columns returns the previous columns, widened as needed, or describes an incompatibility. A
// column that had no values takes its new type, unless it was already written as a string: in an
// output with a schema, or in rows beyond the sample.
func (k evolution) columns(now []columnar.Column, then []runstate.Column, beyond bool) (columns []runstate.Column, differs string) {
	if len(now) == 0 {
		return then, ""
	}
	if len(then) == 0 {
		return k.fresh(now), ""
	}
	was := map[string]bool{}
	for _, c := range then {
		was[c.Name] = true
	}
	for _, c := range now {
		if !was[c.Name] {
			return nil, c.Name + " is new"
		}
	}
	numbers := columnar.Numbers(now)
	for _, c := range then {
		at, is := numbers[c.Name]
		if !is {
			return nil, c.Name + " is missing"
		}
		if c.Unseen && !beyond && !k.fixedSchema {
			c = k.fresh(now[at : at+1])[0]
		} else if c, differs = k.column(now[at], c); differs != "" {
			return nil, differs
		}
		columns = append(columns, c)
	}
	return columns, ""
}

// column adapts one previous column to the newly inferred type.
func (k evolution) column(now columnar.Column, then runstate.Column) (_ runstate.Column, differs string) {
	if now.Type.Kind == 0 {
		return then, "" // it may remain Unseen
	}
	was, err := plan.ParseColumn(then)
	if err != nil {
		return then, err.Error()
	}
	if then.From != "" || then.Value != "" || then.Cast != "" {
		return then, then.Name + " was renamed, cast or generated"
	}
	kept, ok := k.kept(k.restated(now, was.Type), was.Type)
	if !ok {
		return then, fmt.Sprintf("%s is now %s, but was %s", now.Name, k.room(now.Type), was.Type)
	}
	return runstate.Column{Name: then.Name, Type: kept.String(), Required: then.Required && now.Required}, ""
}

// kept returns the previous type if it can hold the new values, or a wider numeric type.
func (k evolution) kept(now, then columnar.Type) (columnar.Type, bool) {
	if now.Kind == 0 || format.Unseen(now) && now.Kind == then.Kind {
		return then, true
	}
	if now.Kind == then.Kind && now.Kind.Nested() && len(now.Fields) == len(then.Fields) {
		return k.keptFields(now, then)
	}
	if k.holds(now, then) {
		return then, true
	}
	return k.wider(now, then)
}

func (k evolution) keptFields(now, then columnar.Type) (columnar.Type, bool) {
	kept := then
	kept.Fields = slices.Clone(then.Fields)
	for i, f := range now.Fields {
		t, ok := k.kept(k.restated(f, then.Fields[i].Type), then.Fields[i].Type)
		if !ok || f.Name != then.Fields[i].Name && now.Kind == columnar.Struct {
			return then, false
		}
		kept.Fields[i].Type, kept.Fields[i].Required = t, f.Required && then.Fields[i].Required
	}
	return kept, true
}

// holds reports whether values inferred as now can be read as then. An integer with too many digits
// for a decimal is caught when it is read.
func (k evolution) holds(now, then columnar.Type) bool {
	switch {
	case k.text && then.Kind == columnar.String:
		return k.untyped || now.Kind == columnar.String || isTime(now.Kind)
	case k.text && then.Kind == columnar.JSON:
		return !k.untyped || now.Kind == columnar.JSON
	case k.text && now.Kind == columnar.Int64 && then.Kind == columnar.Decimal:
		return true
	case k.text && now.Kind != then.Kind:
		return false
	}
	_, err := columnar.NewCaster(columnar.Column{Type: now}, columnar.Column{Type: then})
	return err == nil
}

func isTime(k columnar.Kind) bool { return columnar.Date <= k && k <= columnar.TimestampTZ }

// wider returns a numeric type that holds both. Outputs with a schema are never widened, because
// readers apply the first file's type to all files and would fail or round.
func (k evolution) wider(now, then columnar.Type) (columnar.Type, bool) {
	a, okNow := fixed(now)
	b, okThen := fixed(then)
	if !okNow || !okThen || k.fixedSchema {
		return then, false
	}
	if now.Kind != columnar.Decimal && then.Kind != columnar.Decimal {
		_, err := columnar.NewCaster(columnar.Column{Type: then}, columnar.Column{Type: now})
		return now, err == nil
	}
	scale, whole := max(a.Scale, b.Scale), a.Precision-a.Scale
	if whole+scale > columnar.MaxPrecision {
		return then, false
	}
	precision := min(max(whole, b.Precision-b.Scale)+scale, columnar.MaxPrecision)
	if k.text && precision <= columnar.Narrow {
		precision = columnar.Narrow
	} else if k.text {
		precision = columnar.MaxPrecision
	}
	return columnar.Type{Kind: columnar.Decimal, Precision: precision, Scale: scale}, true
}

// fixed returns the decimal type that holds every value of an integer or decimal type.
func fixed(t columnar.Type) (columnar.Type, bool) {
	digits := map[columnar.Kind]int{columnar.Int8: 3, columnar.Int16: 5, columnar.Int32: 10, columnar.Int64: 19,
		columnar.Uint8: 3, columnar.Uint16: 5, columnar.Uint32: 10, columnar.Uint64: 20}
	if t.Kind == columnar.Decimal {
		return t, true
	}
	return columnar.Type{Kind: columnar.Decimal, Precision: digits[t.Kind]}, digits[t.Kind] > 0
}
