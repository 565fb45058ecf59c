package job

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/decode"
	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
	"github.com/clinkctl/clinkctl/internal/text/timezone"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/setting"
)

// columnsShape shows how columns are declared.
const columnsShape = "\n  columns:\n    - {name: id, type: int64, required: true}\n    - {name: amount, type: \"decimal(18,2)\"}"

// columns reads the columns of a source: a list of mappings, or a text such as id:int64,amount:decimal(18,2)!.
func (d *decoding) columns(source *section) []runstate.Column {
	var columns []runstate.Column
	at := source.at("columns")
	switch v := source.value("columns", setting.Text, setting.List).(type) {
	case nil:
		return nil
	case string:
		columns = d.columnsOfText(at, v)
	case []any:
		for i, x := range v {
			if name, ok := x.(string); ok && name != "" && !strings.Contains(name, ":") {
				columns = append(columns, runstate.Column{Name: name})
				continue
			}
			columns = append(columns, d.column(d.sectionOf(fmt.Sprintf("%s.%d", at, i), x)))
		}
	default:
		source.problem("columns", "%v; for example:%s", decode.Mismatch("a list", v), columnsShape)
	}
	seen := map[string]bool{}
	for i, c := range columns {
		if c.Name != "" && seen[c.Name] {
			d.problem(at+"."+strconv.Itoa(i), "column %s is declared twice", c.Name)
		}
		seen[c.Name] = true
	}
	return columns
}

func (d *decoding) column(s *section) runstate.Column {
	c := runstate.Column{Name: s.text("name", ""), Type: s.text("type", ""), Required: s.truth("required"),
		From: s.text("from", ""), Cast: s.choice("cast", "safe", "exact", "lossy"),
		Format: s.text("format", ""), Decimal: s.text("decimal", ""), Thousands: s.text("thousands", ""), Zone: s.text("zone", "")}
	if _, ok := s.value("value").(map[string]any); ok {
		s.problem("value", "starts with a brace, which YAML reads as a mapping; quote it: \"{key}\"")
	} else {
		written := s.text("value", "")
		d.warnUnexpanded(s.at("value"), written, template.InValue)
		c.Value = d.expandValue(written)
	}
	s.close()
	if c.Cast == "safe" {
		c.Cast = ""
	}
	if s.broken {
		return c
	}
	if c.Name == "" && s.values["name"] == nil {
		s.problem("name", "is missing")
	}
	if c.From == c.Name {
		c.From = ""
	}
	if c.Type == "" && c.Value != "" && s.values["type"] == nil {
		c.Type = columnar.String.String()
	}
	if c.Type == "" && s.values["type"] == nil {
		s.problem("type", "is missing; valid types: %s", columnar.SupportedTypes)
		return c
	}
	c.Type = d.columnType(s.at("type"), c.Type)
	d.columnValue(s, c)
	checkNotation(s.problem, c)
	return c
}

// columnValue checks a column that is not in the source.
func (d *decoding) columnValue(s *section, c runstate.Column) {
	if c.Value == "" {
		return
	}
	if c.From != "" || c.Cast != "" {
		s.problem("value", "cannot be combined with from or cast, which apply to source columns")
	}
	t, err := columnar.ParseType(c.Type)
	if err == nil && (t.Kind.Nested() || t.Kind == columnar.Binary) {
		s.problem("value", "cannot be of type %s", c.Type)
		return
	}
	names := plan.VariablesOf(c.Value)
	for _, name := range names {
		d.known(s.at("value"), name, plan.Variables...)
	}
	if err == nil && len(names) == 0 && !t.Kind.Spans() {
		if err := new(columnar.Vector).Parse(t, []byte(c.Value)); err != nil {
			s.problem("value", "%q %v", c.Value, err)
		}
	}
}

// columnType gives a type as it is written in journals.
func (d *decoding) columnType(path, text string) string {
	t, err := columnar.ParseType(text)
	if err != nil {
		d.problem(path, "%v", err)
		return text
	}
	return t.String()
}

func (d *decoding) columnsOfText(path, text string) []runstate.Column {
	parsed, err := columnar.ParseSelection(text)
	if err != nil {
		d.problem(path, "%v", err)
	}
	var columns []runstate.Column
	for _, c := range parsed {
		if c.Type.Kind == 0 {
			columns = append(columns, runstate.Column{Name: c.Name})
			continue
		}
		columns = append(columns, runstate.Column{Name: c.Name, Type: c.Type.String(), Required: c.Required})
	}
	return columns
}

// projection refuses columns that no reading can make.
func (d *decoding) projection(at string, p *plan.Plan, from sourceFormat) {
	typed := plan.Plan{Columns: slices.DeleteFunc(slices.Clone(p.Columns), isUntyped)}
	if _, err := typed.Projection(); err != nil && len(d.problems) == 0 {
		d.problem(at, "%v; declare it once", err)
	}
	_, table := from.made.(format.Table)
	text := !table && !from.database
	for i, c := range p.Columns {
		if !text && cmp.Or(c.Format, c.Decimal, c.Thousands, c.Zone) != "" {
			d.problem(fmt.Sprintf("%s.%d", at, i), "zone, format, decimal and thousands apply only to CSV and JSON sources")
		}
		if text && isTypedCast(c.Cast) {
			d.problem(fmt.Sprintf("%s.%d.cast", at, i), typedCastProblem, c.Cast, from.name)
		}
	}
}

func isUntyped(c runstate.Column) bool { return c.Type == "" }

// selectColumns leaves the columns to inference if some of them have no type.
func selectColumns(p *plan.Plan) {
	if slices.ContainsFunc(p.Columns, isUntyped) {
		p.Selected, p.Columns = p.Columns, nil
	}
}

// checkNotation checks a column's date format, time zone and number separators.
func checkNotation(problem func(option, text string, args ...any), c runstate.Column) {
	t, err := columnar.ParseType(c.Type)
	if err != nil {
		return // already reported
	}
	written := t.Kind
	switch {
	case c.Zone == "":
	case t.Kind.Micros() != columnar.TimestampTZ:
		problem("zone", "applies only to timestamptz; change the type")
	case timezone.Load(c.Zone) == nil:
		problem("zone", "%.80q %s", c.Zone, timezone.Unknown)
	case c.Format == spelling.Epoch || strings.Contains(strings.ToLower(c.Format), "%z"):
		problem("zone", "has no effect, because the format describes an instant; remove it")
	default:
		written = columnar.Timestamp
	}
	if err := spelling.CheckFormat(c.Format, written); c.Format != "" && err != nil {
		problem("format", "%v", err)
	}
	switch {
	case c.Value != "" && cmp.Or(c.Format, c.Decimal, c.Thousands, c.Zone) != "":
		problem("value", "cannot be combined with format, decimal, thousands or zone, which apply to source columns")
	case c.Decimal == "" && c.Thousands == "":
	case !spelling.IsNumber(t.Kind):
		problem("type", "is %s, but decimal and thousands apply only to numbers", t)
	case c.Decimal != "" && c.Decimal != "." && c.Decimal != ",":
		problem("decimal", `must be "." or ","`)
	case c.Thousands == c.Decimal, utf8.RuneCountInString(c.Thousands) > 1, strings.ContainsAny(c.Thousands, "0123456789+-eE"):
		problem("thousands", `must be one character other than the decimal separator, such as ",", "." or " "`)
	}
}
