package cli

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

var (
	relativeDate = regexp.MustCompile(`\{date(-\d{1,5})?\}`)
	inBraces     = regexp.MustCompile(`\{[^{}]*\}`)
)

// expandDates replaces {date} and {date-N} in the value of --key or --keys with days in UTC.
func (a *app) expandDates(text string) string {
	today := a.wiring.Now().UTC()
	text = relativeDate.ReplaceAllStringFunc(text, func(date string) string {
		days, _ := strconv.Atoi(relativeDate.FindStringSubmatch(date)[1]) // 0 for {date}
		return today.AddDate(0, 0, days).Format(time.DateOnly)
	})
	if literal := inBraces.FindString(text); literal != "" {
		a.log.Warn("only {date} and {date-N} are expanded in a key, so this text is the same on every run", "text", literal)
	}
	return text
}

// hasRelativeRange reports whether the value of --keys has a range that moves with the date.
func hasRelativeRange(text string) bool {
	return slices.ContainsFunc(strings.Split(text, ","), func(item string) bool {
		return strings.Contains(item, rangeSep) && relativeDate.MatchString(item)
	})
}
