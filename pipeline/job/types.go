package job

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/decode"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/setting"
)

// typeOption matches a column option that follows a type, or a quoted name, which is skipped.
var typeOption = regexp.MustCompile(`^\s*"[^"]*"| (format|decimal|thousands|zone|from)=`)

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
			}
		}
	}
}

// typesOfText decodes NAME:TYPE and the options that follow it, or several NAME:TYPE with commas.
func (d *decoding) typesOfText(s *section, text string) []runstate.Column {
	options := map[string]string{}

	// Options are cut off from the end, so that each value ends where the next option begins.
	for _, at := range slices.Backward(typeOption.FindAllStringSubmatchIndex(text, -1)) {
		if at[2] >= 0 {
			name := text[at[2]:at[3]]
			options[name] = text[at[1]:]
			text = text[:at[0]]
		}
	}

	columns := d.columnsOfText(s.at("types"), strings.TrimSpace(text))
	if len(options) == 0 || len(columns) == 0 {
		return columns
	}
	if len(columns) > 1 {
		s.problem("types", "options apply to one column; declare each column separately")
	}

	c := &columns[0]
	c.Zone = options["zone"]
	c.Format = options["format"]
	c.Decimal = options["decimal"]
	c.Thousands = options["thousands"]
	if options["from"] != c.Name {
		c.From = options["from"]
	}

	checkNotation(func(option, text string, args ...any) {
		s.problem("types", "column %s: %s %s", c.Name, option, fmt.Sprintf(text, args...))
	}, *c)
	return columns
}

// checkTypes rejects declarations that the source's format cannot follow.
func (d *decoding) checkTypes(s *section, p *plan.Plan, from sourceFormat) {
	_, table := from.made.(format.Table)
	for _, c := range p.Types {
		if from.name == copied {
			s.problem("types", "cannot be used with the lines format; set %s to one of %s", advice.Key("source.format"), d.formatsThat(isTyped))
			return
		}
		if (table || from.database) && cmp.Or(c.Format, c.Decimal, c.Thousands, c.Zone) != "" {
			s.problem("types", "zone, format, decimal and thousands apply only to CSV and JSON sources")
		}
	}
}
