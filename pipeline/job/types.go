package job

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/decode"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/sources/typemap"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/setting"
)

// types decodes source.types. The last declaration of a name counts. If the job lists its columns,
// the types apply to that list.
func (d *decoding) types(s *section, p *plan.Plan) {
	value := s.value("types", setting.Text, setting.Texts)
	list, isList := value.([]any)
	if value != nil && !isList {
		list = []any{value}
	}

	for _, x := range list {
		text, ok := x.(string)
		if !ok {
			s.problem("types", "%v; for example: types: [\"zip:string\", \"amount:decimal(18,2)\"]", decode.Mismatch("NAME:TYPE", x))
			continue
		}
		for _, c := range d.typesOfText(s, text) {
			listed := slices.IndexFunc(p.Columns, func(o runstate.Column) bool { return o.Name == cmp.Or(c.From, c.Name) || o.Name == c.Name })

			// A renamed column can also be given by its name in the source, and stays renamed.
			renamed := slices.IndexFunc(p.Columns, func(o runstate.Column) bool { return o.From == c.Name })
			if listed < 0 && c.From == "" && renamed >= 0 {
				listed = renamed
				c.Name = p.Columns[renamed].Name
			}

			// A listed column keeps its cast unless the declaration has one. The default is stored as "".
			if listed >= 0 {
				c.Cast = cmp.Or(c.Cast, p.Columns[listed].Cast)
			}
			if c.Cast == columnar.CastSafe.String() {
				c.Cast = ""
			}

			switch {
			case c.Type == "":
				s.problem("types", "column %s has no type; write NAME:TYPE, such as zip:string", c.Name)
			case len(p.Columns) == 0:
				p.Types = append(slices.DeleteFunc(p.Types, func(o runstate.Column) bool {
					return o.Name == c.Name || cmp.Or(o.From, o.Name) == cmp.Or(c.From, c.Name)
				}), c)
			case listed < 0:
				s.problem("types", "column %s is not among the declared columns; add it there", c.Name)
			default:
				to := &p.Columns[listed]
				to.Name = c.Name
				to.Type = c.Type
				to.Required = to.Required || c.Required
				to.From = cmp.Or(to.From, c.From)
				to.Format = c.Format
				to.Decimal = c.Decimal
				to.Thousands = c.Thousands
				to.Zone = c.Zone
				to.Cast = c.Cast
			}
		}
	}
}

// typesOfText decodes NAME:TYPE and the options that follow it, or several NAME:TYPE with commas.
func (d *decoding) typesOfText(s *section, text string) []runstate.Column {
	text, options := typemap.CutOptions(text)
	columns := d.columnsOfText(s.at("types"), text)
	if options == (runstate.Column{}) || len(columns) == 0 {
		return columns
	}
	if len(columns) > 1 {
		s.problem("types", "options apply to one column; declare each column separately")
	}

	c := &columns[0]
	c.Zone = options.Zone
	c.Format = options.Format
	c.Decimal = options.Decimal
	c.Thousands = options.Thousands
	c.Cast = options.Cast
	if options.From != c.Name {
		c.From = options.From
	}

	problem := func(option, text string, args ...any) {
		s.problem("types", "column %s: %s %s", c.Name, option, fmt.Sprintf(text, args...))
	}
	checkCast(problem, *c)
	checkNotation(problem, *c)
	return columns
}

// checkCast checks the cast option of a declaration.
func checkCast(problem func(option, text string, args ...any), c runstate.Column) {
	if _, err := columnar.ParseCast(c.Cast); err != nil {
		problem("cast", "must be safe, exact or lossy")
	}
}

// typedCastProblem is the problem of a cast for which isTypedCast is true, given that cast and a text format.
const typedCastProblem = "the cast %s applies only to typed sources; %s is parsed directly as the declared type, which only lossy changes"

// isTypedCast reports whether a cast makes a difference only to values that have a type already.
func isTypedCast(cast string) bool { return cast == columnar.CastExact.String() }

// checkTypes rejects declarations that the source's format cannot follow.
func (d *decoding) checkTypes(s *section, p *plan.Plan, from sourceFormat) {
	d.checkTypeMap(s, p, from)

	_, table := from.made.(format.Table)
	for _, c := range p.Types {
		if from.name == copied {
			s.problem("types", "cannot be used with the lines format; set %s to one of %s", advice.Key("source.format"), d.formatsThat(isTyped))
			return
		}
		if (table || from.database) && cmp.Or(c.Format, c.Decimal, c.Thousands, c.Zone) != "" {
			s.problem("types", "zone, format, decimal and thousands apply only to CSV and JSON sources")
		}
		if !table && !from.database && isTypedCast(c.Cast) {
			s.problem("types", typedCastProblem, c.Cast, from.name)
		}
	}
}
