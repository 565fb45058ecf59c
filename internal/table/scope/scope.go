// Package scope parses and compares the conditions of replace_where.
package scope

import (
	"errors"
	"fmt"
	"math/big"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/internal/names/template"
)

// Scope is a conjunction of conditions. An empty one is the whole table.
type Scope []Condition

// Condition is `Column = Value`, or `day(Column) = Value`. The day of an instant is its date in UTC.
type Condition struct {
	Column string // matched like a source column: exactly, or else in all but case
	Day    bool
	Value  string // data, never SQL
}

var condition = sync.OnceValue(func() *regexp.Regexp {
	const name, value = `([\pL_][\pL\pN_$]*|"(?:[^"]|"")+")`, `('(?:[^']|'')*'|(?:` + template.BracesPattern + `|[\pL\pN_.:+-])+)`
	return regexp.MustCompile(`(?i)^\s*(?:day\s*\(\s*` + name + `\s*\)|` + name + `)\s*=\s*` + value + `(\s+and\s+|\s*$)`)
})

// Parse reads conditions joined by AND. A value is a word or is in single quotes; template variables
// in it are left for the caller to expand. The empty text is the empty scope.
func Parse(text string) (s Scope, err error) {
	for rest, more := text, text != ""; more; {
		m := condition().FindStringSubmatch(rest)
		if m == nil {
			return nil, fmt.Errorf("cannot read %q; write column = value or day(column) = value, joined by AND, with single quotes around a value that has spaces", rest)
		}
		if strings.EqualFold(m[3], "null") {
			return nil, errors.New("no row equals NULL; use a value, or write 'null' for that text")
		}
		s = append(s, Condition{unquote(m[1]+m[2], `"`), m[1] != "", unquote(m[3], "'")})
		rest, more = rest[len(m[0]):], strings.TrimSpace(m[4]) != ""
	}
	return s, nil
}

func unquote(text, quote string) string {
	if !strings.HasPrefix(text, quote) {
		return text
	}
	return strings.ReplaceAll(text[1:len(text)-1], quote+quote, quote)
}

var plainName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)

// String returns the text that Parse reads as s. Destinations store it.
func (s Scope) String() string {
	var parts []string
	for _, c := range s {
		name := c.Column
		if !plainName.MatchString(name) {
			name = `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
		}
		if c.Day {
			name = "day(" + name + ")"
		}
		parts = append(parts, name+" = '"+strings.ReplaceAll(c.Value, "'", "''")+"'")
	}
	return strings.Join(parts, " AND ")
}

// Covers reports whether every row in other is certainly in s.
func (s Scope) Covers(other Scope) bool {
	return !slices.ContainsFunc(s, func(c Condition) bool { return !slices.Contains(other, c) })
}

// Overlaps reports whether a row may be in both scopes. It does not know the columns' types and
// collations, so values differ only if they do as text in any case, as numbers and as times.
func (s Scope) Overlaps(other Scope) bool {
	for _, a := range s {
		for _, b := range other {
			if strings.EqualFold(a.Column, b.Column) && a.excludes(b) {
				return false
			}
		}
	}
	return true
}

func (c Condition) excludes(other Condition) bool {
	a, b := strings.TrimSpace(c.Value), strings.TrimSpace(other.Value)
	from, isTime := parseTime(a)
	to, bothTimes := parseTime(b)
	if bothTimes = bothTimes && isTime; bothTimes && (c.Day || other.Day) {
		return from.Format(time.DateOnly) != to.Format(time.DateOnly)
	} else if bothTimes || c.Day != other.Day {
		return bothTimes && !from.Equal(to)
	}
	if decimal.MatchString(a) && decimal.MatchString(b) {
		x, _ := new(big.Rat).SetString(a)
		y, _ := new(big.Rat).SetString(b)
		return x.Cmp(y) != 0
	}
	return !strings.EqualFold(a, b)
}

var decimal = regexp.MustCompile(`^[+-]?[0-9]+(\.[0-9]+)?$`)

func parseTime(text string) (time.Time, bool) {
	for _, layout := range []string{"2006-1-2", "20060102", time.DateTime, "2006-01-02T15:04:05", time.RFC3339, "2006-01-02 15:04:05Z07:00"} {
		if t, err := time.Parse(layout, text); err == nil {
			return t.UTC(), true
		}
	}
	return time.Time{}, false
}
