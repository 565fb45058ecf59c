package schema

import (
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

const declareLine = "\n  to declare it, add: "

// advisedTypes captures the declarations in a decoder's advice: a type, or one or two quoted types
// with column options.
var advisedTypes = regexp.MustCompile(`declare the column as (?:(\w+(?:\(\d+,\d+\))?)|"([^"]+)"(?: or "([^"]+)")?)|declare another type \((json) |declare a numeric type .* or (json),`)

// AddTypeFlag completes a data error that advises another type with the flag that declares it. A
// decoder cannot do that, since it does not know what the job calls the column.
func AddTypeFlag(p plan.Plan, err error) {
	bad, ok := errors.AsType[*format.DataError](err)
	if !ok || p.InDuckDB() || strings.Contains(bad.Advice, declareLine) {
		return
	}

	advised := advisedTypes.FindStringSubmatch(bad.Advice)
	at := slices.IndexFunc(p.Columns, func(c runstate.Column) bool { return cmp.Or(c.From, c.Name) == bad.Column })
	if advised == nil || at < 0 {
		return
	}

	// Declared columns may have absorbed the aliases of a select list, which --type does not know.
	column := p.Columns[at]
	if !p.Infer {
		column.Name = bad.Column
		column.From = ""
	}

	var flags []string
	for _, declaration := range advised[1:] {
		name, options, _ := strings.Cut(declaration, " ")
		if to, err := columnar.ParseType(name); err == nil { // the groups that did not match are empty
			flags = append(flags, p.TypeAdvice(retypeFlag(column, to, strings.Fields(options))))
		}
	}
	if flags != nil {
		bad.Advice += declareLine + strings.Join(flags, " or ")
	}
}

// retypeFlag returns the flag that gives a column another type. The flag replaces the column's whole
// declaration, so it repeats the options that still apply.
func retypeFlag(c runstate.Column, to columnar.Type, options []string) string {
	keep := func(name, value string) {
		if value != "" {
			options = append(options, name+"="+value)
		}
	}

	switch {
	case len(options) > 0: // the advice has a notation of its own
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
