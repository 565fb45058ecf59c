package typemap

import (
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/runstate"
)

// option matches a column option that follows a type, or a quoted name, which is skipped.
var option = regexp.MustCompile(`^\s*"[^"]*"| (format|decimal|thousands|zone|from|cast)=`)

// CutOptions returns what precedes the options of a declaration, such as "day:date" for
// "day:date format=%d.%m.%Y", and a column that has only those options. It does not validate them.
func CutOptions(text string) (start string, c runstate.Column) {
	options := map[string]string{}

	// Options are cut off from the end, so that each value ends where the next option begins.
	for _, at := range slices.Backward(option.FindAllStringSubmatchIndex(text, -1)) {
		if at[2] >= 0 {
			name := text[at[2]:at[3]]
			options[name] = text[at[1]:]
			text = text[:at[0]]
		}
	}

	return strings.TrimSpace(text), runstate.Column{
		Format:    options["format"],
		Decimal:   options["decimal"],
		Thousands: options["thousands"],
		Zone:      options["zone"],
		From:      options["from"],
		Cast:      options["cast"],
	}
}

// Options returns the options of a column's declaration, as CutOptions reads them.
func Options(c runstate.Column) (options []string) {
	add := func(name, value string) {
		if value != "" {
			options = append(options, name+"="+value)
		}
	}

	add("format", c.Format)
	add("decimal", c.Decimal)
	add("thousands", c.Thousands)
	add("zone", c.Zone)
	add("from", c.From)
	add("cast", c.Cast)
	return options
}

// Parse returns the column, without a name, that a value of a type map declares.
func Parse(value string) runstate.Column {
	name, c := CutOptions(value)
	c.Type = name
	return c
}

// Format is the inverse of Parse.
func Format(c runstate.Column) string {
	return strings.Join(append([]string{c.Type}, Options(c)...), " ")
}
