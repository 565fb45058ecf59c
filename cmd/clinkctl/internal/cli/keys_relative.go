package cli

import (
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/internal/names/template"
)

// expandDates replaces {date} and {date-N} in the value of --key or --keys with days in UTC.
func (a *app) expandDates(text string) string {
	return template.ExpandRelativeDates(text, a.wiring.Now())
}

// standsForDate matches a strftime format, a shell's or cmd.exe's variable, or a placeholder that names a date.
var standsForDate = regexp.MustCompile(`^%|^\$\{?\w|(?i:date|day|now|time|yy|\bds\b|ds_nodash)`)

// checkExpanded refuses a key with a date format or a variable in it. It would be the same on every run,
// so only the first would export anything.
func checkExpanded(flag, key string) error {
	literal := template.Unexpanded(key, template.InName)
	if !standsForDate.MatchString(literal) {
		return nil
	}
	return config.UsageErrorf("%s has the unexpanded text %s, so it would be the same on every run; "+
		"use '{date}' or '{date-1}' in the key, and write {key} or {key:%%Y%%m%%d} in paths", flag, literal)
}

// hasRelativeRange reports whether the value of --keys has a range that moves with the date.
func hasRelativeRange(text string) bool {
	return slices.ContainsFunc(strings.Split(text, ","), func(item string) bool {
		return strings.Contains(item, rangeSep) && template.HasRelativeDate(item)
	})
}
