package cli

import (
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/names/template"
)

// expandDates replaces {date} and {date-N} in the value of --key or --keys with days in UTC.
func (a *app) expandDates(text string) string {
	text = template.ExpandRelativeDates(text, a.wiring.Now())
	if literal := template.Unexpanded(text, template.InName); literal != "" {
		message.Warnf("unused_key", "only {date} and {date-N} are expanded in a key, so this text is the same on every run, and later runs export nothing; "+
			"use --key '{date}', and write {key} or {key:%%Y%%m%%d} in paths").
			Log(a.log, "text", literal)
	}
	return text
}

// hasRelativeRange reports whether the value of --keys has a range that moves with the date.
func hasRelativeRange(text string) bool {
	return slices.ContainsFunc(strings.Split(text, ","), func(item string) bool {
		return strings.Contains(item, rangeSep) && template.HasRelativeDate(item)
	})
}
