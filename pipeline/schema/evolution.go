package schema

import (
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/table/widen"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// evolution has the rules that keep a job's inferred types stable from run to run.
type evolution struct {
	text        bool // source types are inferred from text
	untyped     bool // the source does not distinguish strings from other values
	fixedSchema bool // an output stores a schema, so inferred types leave room
	frozen      bool // an output is files with a schema, whose types must never change
	follows     bool // the source has types and all outputs are tables, so only they restrict it
	jsonAsText  bool // the only output stores JSON in string columns, where a string needs no quotes
	transforms  bool // the job has a filter or a select list
	fields      fieldRules
}

// evolution returns the rules that apply to a plan's source and sinks.
func (resolver *Resolver) evolution(p plan.Plan) (k evolution, err error) {
	var src format.Format // nil for a database
	if p.Source.Format != "" {
		if src, err = resolver.Catalog.Format(p.Source.Format, p.Source.Options); err != nil {
			return k, err
		}
	}

	_, k.text = src.(format.Inferrer)
	_, k.untyped = src.(format.Untyped)
	k.transforms = p.Transforms()

	for _, s := range p.Sinks {
		if s.Records != nil { // as for Parquet, leave room in the types of a table that may be created
			backend, err := resolver.Catalog.Backend(s.To)
			if err == nil && (backend.Columns != nil || backend.Tables != nil) {
				k.fixedSchema = true
			}
			if k.text && backend.TypedColumns && len(p.RowSinks()) == 1 && !k.transforms {
				k.jsonAsText = true
			}
			continue
		}

		w, err := resolver.Sinks.Writer(s)
		if err != nil {
			return k, err
		}
		if _, text := w.(format.Text); !text {
			k.fixedSchema = true
			k.frozen = true
		}
	}
	return k, nil
}

// withHeadroom widens an inferred type to leave room for later values. An unknown type becomes string.
func (k evolution) withHeadroom(t columnar.Type) columnar.Type {
	if k.text || t.Kind == 0 {
		return format.Room(t, k.fixedSchema)
	}
	return t
}

// typeOf returns the type of a new column.
func (k evolution) typeOf(c columnar.Column) columnar.Type {
	if c.Declared {
		return c.Type
	}
	if k.jsonAsText && c.Type.Kind == columnar.JSON {
		return columnar.Type{Kind: columnar.String}
	}
	return k.withHeadroom(k.withoutDeferred(k.initialType(c)))
}

// initialType returns the inferred type of a column that has none so far.
func (k evolution) initialType(c columnar.Column) columnar.Type {
	if _, exact := fixed(c.Type); !k.text || !exact || c.Sample == nil || c.Sample.Initial == nil {
		return c.Type
	}
	return *c.Sample.Initial
}

// fresh returns columns that have no history.
func (k evolution) fresh(now ...columnar.Column) []runstate.Column {
	columns := make([]runstate.Column, 0, len(now))
	for _, c := range now {
		columns = append(columns, runstate.Column{Name: c.Name, Type: k.typeOf(c).String(), Required: c.Required, Unseen: c.Type.Kind == 0 || c.Unseen})
	}
	return columns
}

// column returns a column's previous type, widened as far as its new values need and the rules allow,
// and whether that holds all of them. A number column is widened for its numbers even if others are text.
func (k evolution) column(now columnar.Column, was columnar.Type) (columnar.Type, bool) {
	kept, ok := k.kept(k.restated(now, was), was)

	_, isExact := fixed(was)
	hasSampledDigits := isExact && k.text && now.Sample != nil
	isWidened := ok && !kept.Equal(was)
	if !hasSampledDigits || isWidened {
		if !ok {
			kept = was
		}
		return kept, ok
	}

	need := needed(now.Sample.Extent, was)
	if t, _ := widen.Number(was, need); t.Equal(was) {
		return was, ok || onlyNumbers(now)
	}
	if t, widened := k.wider(need, was); widened {
		return t, ok || onlyNumbers(now)
	}
	return was, ok
}

// kept returns the previous type if it can hold the new values, or a wider numeric type.
func (k evolution) kept(now, then columnar.Type) (columnar.Type, bool) {
	isUnknown := now.Kind == 0 || format.Unseen(now) && now.Kind == then.Kind
	if isUnknown {
		return then, true
	}

	if now.Kind == then.Kind && now.Kind.Nested() {
		kept, ok := k.keptFields(now, then)
		// A struct that lacks fields also fits if it can be cast.
		if ok || len(now.Fields) == len(then.Fields) {
			return kept, ok
		}
	}

	if k.holds(now, then) {
		return then, true
	}
	return k.wider(now, then)
}

// keptFields applies kept to each field of a nested type. The fields of structs are matched by name.
func (k evolution) keptFields(now, then columnar.Type) (columnar.Type, bool) {
	kept := then
	kept.Fields = slices.Clone(then.Fields)
	for i, f := range now.Fields {
		if now.Kind == columnar.Struct {
			i = indexOf(then.Fields, f.Name)
		}
		if i < 0 && k.defersField(f.Type) {
			continue
		}
		if i < 0 {
			return then, false
		}

		t, ok := k.kept(k.restated(f, then.Fields[i].Type), then.Fields[i].Type)
		if !ok {
			return then, false
		}
		kept.Fields[i].Type = t
		kept.Fields[i].Required = f.Required && then.Fields[i].Required
	}

	lacksRequired := func(f columnar.Column) bool { return f.Required && indexOf(now.Fields, f.Name) < 0 }
	return kept, now.Kind != columnar.Struct || !slices.ContainsFunc(then.Fields, lacksRequired)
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
	return casts(now, then)
}

// casts reports whether every value of one type converts to another without loss.
func casts(from, to columnar.Type) bool {
	_, err := columnar.NewCaster(columnar.Column{Type: from}, columnar.Column{Type: to})
	return err == nil
}

func isTime(k columnar.Kind) bool { return columnar.Date <= k && k <= columnar.TimestampTZ }

// wider returns a numeric type that holds both. Files with a schema are never widened, because
// readers apply the first file's type to all files and would fail or round.
func (k evolution) wider(now, then columnar.Type) (columnar.Type, bool) {
	if then.Kind == columnar.Float32 && now.Kind == columnar.Float64 && !k.frozen {
		return now, true
	}

	a, okNow := fixed(now)
	b, okThen := fixed(then)
	if !okNow || !okThen || k.frozen {
		return then, false
	}
	if now.Kind != columnar.Decimal && then.Kind != columnar.Decimal {
		return now, casts(then, now)
	}

	scale := max(a.Scale, b.Scale)
	whole := a.Precision - a.Scale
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
