package edits

import (
	"regexp"
	"slices"
	"strings"
)

// mask replaces the parts of a setting that do not count.
type mask func(string) string

func noMask(text string) string { return text }

// The English names of months and weekdays, as date(1) prints them.
const (
	monthName = `(?:Jan(?:uary)?|Feb(?:ruary)?|Mar(?:ch)?|Apr(?:il)?|May|June?|July?|Aug(?:ust)?|Sep(?:tember)?|Oct(?:ober)?|Nov(?:ember)?|Dec(?:ember)?)`
	dayName   = `(?:(?:Mon|Fri|Sun)(?:day)?|Tue(?:sday)?|Wed(?:nesday)?|Thu(?:rsday)?|Sat(?:urday)?)`
)

// calendarName matches such a name, unless it is the start of another word.
var calendarName = regexp.MustCompile(`(?:` + monthName + `|` + dayName + `)([^A-Za-z]|$)`)

var digits = regexp.MustCompile(`\d+`)

func digitMask(text string) string {
	return digits.ReplaceAllString(calendarName.ReplaceAllString(text, "0$1"), "0")
}

// The parts of a date, as date(1) prints them.
const (
	year      = `(?:19|20)\d\d`
	month     = `(?:0[1-9]|1[0-2])`
	day       = `(?:0[1-9]|[12]\d|3[01])`
	separator = `(?:[-/._]|/[a-z]+=)` // as in year=2026/month=11
	clock     = `(?:(?:[-T _/]|/[a-z]+=)?(?:[01]\d|2[0-3])(?:[-:._]?[0-5]\d){0,2}(?:\.\d+)?)?`
)

// dates matches the usual spellings of a date with or without a time, a month, and Unix time.
var dates = regexp.MustCompile(strings.Join([]string{
	year + separator + month + separator + day + clock,
	year + month + day + clock,
	`(?:` + day + separator + month + `|` + month + separator + day + `)` + separator + year + clock,
	year + `[-/._ ]?` + monthName + `[-/._ ]?` + day + clock,
	day + `[-/._ ]?` + monthName + `[-/._ ]?` + year + clock,
	`\b` + dayName + `\b`,
	year + separator + `(?:W[0-5]\d|` + month + `)`,
	`\b[12]\d{9}(?:\d{3})?\b`,
}, "|"))

func dateMask(text string) string { return dates.ReplaceAllString(text, "{date}") }

// pair is the earlier and the present value of something that may be a part of any setting.
type pair struct{ before, now string }

// explains reports whether a setting is the same under a mask, once any of the earlier values in it
// are replaced by the present ones.
func explains(m mask, values []pair, c change) bool {
	before, now := m(c.before), m(c.now)

	var changed []pair
	for _, p := range values {
		if p.before != "" && p.now != "" && m(p.before) != m(p.now) {
			changed = append(changed, pair{m(p.before), m(p.now)})
		}
	}
	slices.SortStableFunc(changed, func(a, b pair) int { return len(b.before) - len(a.before) })

	if before == now || len(changed) == 0 {
		return before == now
	}

	// A value may also occur by chance, so each occurrence may have stayed as it was.
	var pattern strings.Builder
	for rest := before; rest != ""; {
		i := slices.IndexFunc(changed, func(p pair) bool { return strings.HasPrefix(rest, p.before) })
		if i < 0 {
			pattern.WriteString(regexp.QuoteMeta(rest[:1]))
			rest = rest[1:]
			continue
		}
		pattern.WriteString("(?:" + regexp.QuoteMeta(changed[i].before) + "|" + regexp.QuoteMeta(changed[i].now) + ")")
		rest = rest[len(changed[i].before):]
	}

	matches, _ := regexp.MatchString("^"+pattern.String()+"$", now) // invalid UTF-8 matches nothing
	return matches
}
