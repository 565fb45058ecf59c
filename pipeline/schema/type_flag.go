package schema

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
	"github.com/clinkctl/clinkctl/pipeline/expr/lineage"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/sources/typemap"
	"github.com/clinkctl/clinkctl/runstate"
)

// These start the lines that AddTypeFlag adds to an error's advice.
const (
	declareLine = "\n  to declare it, add: "
	roundLine   = "\n  to round a number or truncate a time, add: "
	undoLine    = "\n  to exempt the column from source.type_map, add: "
)

// AddTypeFlag completes a data error about a value that does not fit its type with the flags that make it
// fit. A decoder of files or a sink cannot do that, since it does not know what the job calls the column.
func AddTypeFlag(p plan.Plan, err error) {
	bad, ok := errors.AsType[*format.DataError](err)
	if !ok || p.InDuckDB() {
		return
	}

	column, ok := blamedColumn(p, bad.Column)
	if !ok || bad.HasFlags { // one error may end several runs
		return
	}

	var lines string
	if flags := advisedFlags(p, column, bad.Advice); flags != nil {
		lines = declareLine + strings.Join(flags, " or ")
	}

	// The decoder of a database has named these flags itself.
	if p.Source.Format != "" {
		if to, ok := roundedType(p, column, bad.Value); ok {
			lines += roundLine + typemap.CastFlag(p, column, to, columnar.CastLossy)
		}
		if undo := typemap.UndoFlag(p, column.Name); undo != "" && bad.Value != "" {
			lines += undoLine + undo
		}
	}

	if lines != "" {
		start := bad.Advice.Or(advice.Plain("fix the source"))
		bad.Advice = advice.Textf("%s%s", start, lines)
		bad.HasFlags = true
	}
}

// blamedColumn returns the column that an error names. A decoder uses its name in the source, and a sink
// that in the output.
func blamedColumn(p plan.Plan, name string) (_ runstate.Column, ok bool) {
	if c, ok := typemap.ColumnRead(p, name); ok {
		return c, true
	}

	source, _ := p.Scope() // the run has used it
	at := slices.IndexFunc(lineage.Copies(p.Select, source.Columns), func(outputs []string) bool { return slices.Contains(outputs, name) })
	if at < 0 || p.Columns[at].Value != "" {
		return runstate.Column{}, false
	}
	return p.Columns[at], true
}

// advisedFlags returns the flags for the declarations in an error's advice.
func advisedFlags(p plan.Plan, column runstate.Column, fix advice.Text) (flags []string) {
	// Declared columns may have absorbed the aliases of a select list, which --type does not know.
	if !p.Infer {
		column.Name = cmp.Or(column.From, column.Name)
		column.From = ""
	}

	for _, declaration := range fix.Declarations() {
		name, options, _ := strings.Cut(declaration, " ")
		if to, err := columnar.ParseType(name); err == nil { // "decimal" alone is no type
			flags = append(flags, p.TypeAdvice(retypeFlag(column, to, strings.Fields(options))))
		}
	}
	return flags
}

// roundedType returns a column's type, if a lossy cast would make a value fit it. An inferred type of
// numbers does not count, since it is meant to hold all digits.
func roundedType(p plan.Plan, column runstate.Column, value string) (_ columnar.Type, ok bool) {
	c, err := plan.ParseColumn(column)
	if err != nil {
		return c.Type, false
	}
	kind := c.Type.Kind

	text := []byte(value)
	decimal := cmp.Or(column.Decimal, fmt.Sprint(cmp.Or(p.Source.EffectiveOptions()["decimal"], ".")))
	hasNotation := cmp.Or(column.Format, column.Zone, column.Thousands) != "" || spelling.IsNumber(kind) && decimal != "."
	if hasNotation {
		notation := columnar.Notation{Format: column.Format, Thousands: column.Thousands, Zone: column.Zone}
		text, _ = spelling.Apply(nil, &notation, kind, text, decimal) // the result of a failure is not a value
	}

	mayRound := kind.Temporal() || declaresType(p, column.Name)
	return c.Type, mayRound && spelling.NeedsRounding(c.Type, text)
}

// retypeFlag returns the flag that gives a column another type. The flag replaces the column's whole
// declaration, so it repeats the options that still apply.
func retypeFlag(c runstate.Column, to columnar.Type, options []string) string {
	keep := func(name, value string) {
		if value != "" {
			options = append(options, name+"="+value)
		}
	}

	isNotation := func(option string) bool { return !strings.HasPrefix(option, "cast=") }
	switch {
	case slices.ContainsFunc(options, isNotation): // the advice has a notation of its own
	case spelling.IsNumber(to.Kind):
		keep("decimal", c.Decimal)
		keep("thousands", c.Thousands)
	case to.Kind.Temporal():
		keep("format", c.Format)
		keep("zone", c.Zone)
	}
	keep("from", c.From)

	return format.TypeFlag(c.Name, to, options...)
}
