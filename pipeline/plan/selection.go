package plan

import (
	"cmp"
	"math"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/masking"
	"github.com/clinkctl/clinkctl/internal/table/origin"
	"github.com/clinkctl/clinkctl/runstate"
)

// Resolved names the columns that are read in a special way. Like inferred columns, it is journaled
// but does not affect digests.
type Resolved struct {
	Optional []string `json:"optional,omitempty"` // NULL in a file that lacks them; a database does lack them
	Added    []string `json:"added,omitempty"`    // the job's first exports lacked them
	Lenient  []string `json:"lenient,omitempty"`  // see columnar.Column.Lenient
	Numeric  []string `json:"numeric,omitempty"`  // strings for a server to parse, which are bad unless they are numbers
	Deferred []string `json:"deferred,omitempty"` // source columns without values, which are not exported yet

	// Sampled means that the types come from a sample although the plan has Evolve. After a bad row, the run
	// is replaced by one that infers them from the whole source.
	Sampled bool `json:"sampled,omitempty"`
	// Strict means that a Sampled run also stops at a row that fits, but might have led to other types.
	Strict bool `json:"strict,omitempty"`
	// Provisional means the same as Sampled for a plan without Evolve, whose run is the first to give some columns a type.
	Provisional bool `json:"provisional,omitempty"`
	// InferredFromAll means that such a plan's sample is the whole source.
	InferredFromAll bool `json:"inferred_from_all,omitempty"`

	// Verbatim columns are read as text, whatever their type; see Plan.parseColumn.
	Verbatim []string `json:"verbatim,omitempty"`
	// Binary has the verbatim columns that need not be text either; see Plan.PassesBinary.
	Binary []string `json:"binary,omitempty"`
	// Native has the columnar.Native.Type of output columns.
	Native map[string]string `json:"native,omitempty"`
	// NumberText has the output columns that get columnar.Native.Number. Older releases left it out, and
	// wrote such columns like any other text.
	NumberText []string `json:"number_text,omitempty"`
	// Definitions has their columnar.Native.Definition.
	Definitions map[string]string `json:"definitions,omitempty"`
	// Traits has what expressions must know about source columns besides their types.
	Traits map[string]string `json:"traits,omitempty"`
	// WideFactors has the source columns whose decimals give a product 38 digits.
	WideFactors []string `json:"wide_factors,omitempty"`
	// Covered has the columns that a name in * EXCLUDE or * REPLACE stands for, unless that is just its own.
	Covered map[string][]string `json:"covered,omitempty"`
	// Masked has the numbers of the masked columns, if the source has such, and the masks that follow them.
	Masked *masking.Tracking `json:"masked,omitempty"`

	// Mapped has the columns whose declaration in Types comes from Source.TypeMap.
	Mapped map[string]MappedType `json:"mapped,omitempty"`

	// Exact has the text columns that a table stores as another kind, which must keep their values.
	Exact map[string]columnar.Kind `json:"exact,omitempty"`
	// ExactScale has the scale of those that a table stores as a decimal with a fixed one.
	ExactScale map[string]int `json:"exact_scale,omitempty"`
	// ExactValue has those that are numbers at their source, so that their trailing zeros need not be kept.
	ExactValue []string `json:"exact_value,omitempty"`
	// Limits has the columns of tables that the run has not widened for their type alone.
	Limits []Limit `json:"limits,omitempty"`
	// Shapes has the job's own Shape of each sink that the run has given another, by its Sink.To.
	Shapes map[string]map[string]any `json:"shapes,omitempty"`
	// TableDigest identifies the columns that the tables of a job with FailedTo had before the run, if they existed.
	TableDigest string `json:"table_digest,omitempty"`
	// Tighten has the edits to make once the rows of a table are replaced, by its Sink.To.
	Tighten map[string]features.Edits `json:"tighten,omitempty"`
	// Undo has those to make if the run does not commit.
	Undo    map[string]features.Edits `json:"undo,omitempty"`
	Written *origin.Written           `json:"written,omitempty"` // a member's is in its TableRecord
}

// MappedType says how Source.TypeMap applies to a column.
type MappedType struct {
	Key  string `json:"key"`  // that it matches
	From string `json:"from"` // a type that holds its values unchanged

	// Rounded means that its values are rounded only because a query computes them.
	Rounded bool `json:"rounded,omitempty"`
}

// SampleLimit returns the most records that inference reads. To widen a column for any value,
// on_schema_change: evolve reads all of a source that can be read again, unless it first tries a sample.
func (p Plan) SampleLimit() int64 {
	widensForAnyValue := p.Evolve && p.Source.Traits().Rereadable && !p.Resolved.Sampled
	if widensForAnyValue || p.Resolved.InferredFromAll {
		return math.MaxInt64
	}
	return cmp.Or(p.Source.SampleRows, DefaultSampleRows)
}

// TypesApplyTo reports whether a run has all the declarations of p.Types and of its type map, which digests do not show.
func (p Plan) TypesApplyTo(b *runstate.Begun) bool {
	then, _ := Decode(b.Plan) // an unreadable plan has none
	for key, value := range p.Source.TypeMap {
		if then.Source.TypeMap[key] != value {
			return false
		}
	}
	return !slices.ContainsFunc(p.Types, func(c runstate.Column) bool { return !slices.Contains(then.Types, c) })
}

// Infers reports whether the plan infers the type of the named source column.
func (p Plan) Infers(name string) bool {
	return len(p.Selected) == 0 || slices.Contains(p.Selected, runstate.Column{Name: name})
}

// forReading adds what only the source's decoder needs to know about a column.
func (p Plan) forReading(column columnar.Column, c runstate.Column) columnar.Column {
	if cmp.Or(c.Format, c.Decimal, c.Thousands, c.Zone) != "" {
		column.Notation = &columnar.Notation{Format: c.Format, Decimal: c.Decimal, Thousands: c.Thousands, Zone: c.Zone}
	}
	if cast := column.Cast; cast == columnar.CastLossy { // a decoder of text reads each nested field by itself
		column = column.Transform(func(c *columnar.Column) { c.Cast = cast })
	}
	if slices.ContainsFunc(p.Types, func(t runstate.Column) bool { return t.Name == c.Name }) {
		column.Lenient = column.Lenient || column.Type.Kind == columnar.String
		return column.Transform(func(c *columnar.Column) { c.Declared = true })
	}
	if len(p.Selected) > 0 && p.Infers(c.Name) {
		return column.Transform(func(c *columnar.Column) { c.Inferred = true })
	}
	return column
}

func setOf(names []string) map[string]bool {
	set := make(map[string]bool, len(names))
	for _, name := range names {
		set[name] = true
	}
	return set
}

func sameNotation(a, b columnar.Column) bool {
	return a.Notation == b.Notation || a.Notation != nil && b.Notation != nil && *a.Notation == *b.Notation
}
