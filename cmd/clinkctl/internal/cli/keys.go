package cli

import (
	"regexp"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
)

const (
	keysFlag = "keys"
	maxKeys  = 10_000 // a year of hours, or 27 years of days
	rangeSep = ".."
)

// keyUnits are the kinds of keys that a range can span. Hours are in UTC, so every day has 24.
var keyUnits = []struct {
	layout string
	step   time.Duration
}{{time.DateOnly, 24 * time.Hour}, {"2006-01-02T15", time.Hour}}

// parseTimeKey returns the time of a day or hour, and its index in keyUnits, or -1.
func parseTimeKey(key string) (time.Time, int) {
	for i, unit := range keyUnits {
		if t, err := time.Parse(unit.layout, key); err == nil && t.Format(unit.layout) == key {
			return t, i
		}
	}
	return time.Time{}, -1
}

// twoDates matches a range or list with the wrong separator, which would be exported as one key.
var twoDates = regexp.MustCompile(`^\d{4}-\d\d-\d\d(T\d\d)?(\W+|\s*(_|to)\s*)\d{4}-\d\d-\d\d`)

// parseKeys expands the value of --keys, a comma-separated list of keys and inclusive ranges.
func parseKeys(text string) ([]string, error) {
	var keys []string
	listed := map[string]bool{}
	for item := range strings.SplitSeq(text, ",") {
		more, err := expandKeys(strings.TrimSpace(item))
		if err != nil {
			return nil, err
		}
		for _, key := range more {
			if listed[key] {
				return nil, config.UsageErrorf("--keys lists %s twice; remove one", key)
			}
			listed[key] = true
		}
		keys = append(keys, more...)
		if len(keys) > maxKeys {
			return nil, config.UsageErrorf("--keys has more than %d keys; check the years, or split it into several commands", maxKeys)
		}
	}
	return keys, nil
}

// expandKeys returns the keys of one item of the list. It stops after one more than maxKeys.
func expandKeys(item string) (keys []string, err error) {
	first, last, isRange := strings.Cut(item, rangeSep)
	switch {
	case item == "":
		return nil, config.UsageErrorf("--keys has an empty key; check for an unset shell variable or a stray comma")
	case !isRange && twoDates.MatchString(item):
		return nil, config.UsageErrorf("--keys: %q looks like several keys; write a range as FIRST..LAST, and a list with commas", item)
	case !isRange:
		return []string{item}, checkKey("--keys", item)
	}

	first, last = strings.TrimSpace(first), strings.TrimSpace(last)
	for _, end := range []string{first, last} {
		if _, unit := parseTimeKey(end); unit < 0 {
			return nil, config.UsageErrorf("--keys: %q in the range %q is not a valid day or hour; write 2026-01-01..2026-01-31 or 2026-01-01T00..2026-01-01T23", end, item)
		}
	}

	from, unit := parseTimeKey(first)
	to, lastUnit := parseTimeKey(last)
	switch {
	case unit != lastUnit:
		return nil, config.UsageErrorf("--keys: the range %s mixes a day and an hour; use two days or two hours", item)
	case to.Before(from):
		return nil, config.UsageErrorf("--keys: the range %s ends before it starts; write %s..%s", item, last, first)
	}

	for t := from; !t.After(to) && len(keys) <= maxKeys; t = t.Add(keyUnits[unit].step) {
		keys = append(keys, t.Format(keyUnits[unit].layout))
	}
	return keys, nil
}
