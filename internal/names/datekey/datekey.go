// Package datekey interprets idempotency keys that contain a month, a day or an hour.
package datekey

import (
	"regexp"
	"strings"
	"time"
)

// Series is what keys that differ only in their date have in common.
type Series struct{ prefix, layout, suffix string }

// Key is a key with one date.
type Key struct {
	Series Series
	Time   time.Time
}

// layouts lists the supported forms, the longest first.
var layouts = []string{"2006-01-02T15", "2006-01-02-15", "2006/01/02/15", "20060102T15", "2006-01-02", "2006/01/02", "2006010215", "20060102", "2006-01", "2006/01"}

var year = regexp.MustCompile(`(?:^|\D)((?:19|20)\d\d)`)

// Parse finds the date in a key such as 2026-11-30, 2026-11-30T06 or orders-20261130-eu.
func Parse(text string) (_ Key, ok bool) {
	for _, match := range year.FindAllStringSubmatchIndex(text, -1) {
		prefix, rest := text[:match[2]], text[match[2]:]
		for _, layout := range layouts {
			date, suffix := rest[:min(len(layout), len(rest))], rest[min(len(layout), len(rest)):]
			at, err := time.Parse(layout, date)
			if err == nil && at.Format(layout) == date && !continues(suffix) {
				return Key{Series{prefix, layout, suffix}, at}, true
			}
		}
	}
	return Key{}, false
}

// continues reports whether a suffix looks like a further part of the date, such as its minutes.
func continues(suffix string) bool {
	suffix = strings.TrimLeft(suffix, "-/:T")
	return suffix != "" && suffix[0] >= '0' && suffix[0] <= '9'
}

// String returns the key's text.
func (k Key) String() string {
	return k.Series.prefix + k.Time.Format(k.Series.layout) + k.Series.suffix
}

// step returns the distance between consecutive keys, or 0 for months.
func (s Series) step() time.Duration {
	switch {
	case strings.HasSuffix(s.layout, "15"):
		return time.Hour
	case strings.HasSuffix(s.layout, "02"):
		return 24 * time.Hour
	}
	return 0
}

// Add returns the key that is n hours, days or months later.
func (k Key) Add(n int) Key {
	if step := k.Series.step(); step > 0 {
		return Key{k.Series, k.Time.Add(time.Duration(n) * step)}
	}
	return Key{k.Series, k.Time.AddDate(0, n, 0)}
}

// Sub returns the number of hours, days or months since an earlier key of the same series.
func (k Key) Sub(earlier Key) int {
	if step := k.Series.step(); step > 0 {
		return int(k.Time.Sub(earlier.Time) / step)
	}
	return 12*(k.Time.Year()-earlier.Time.Year()) + int(k.Time.Month()-earlier.Time.Month())
}

// Precedes reports whether two keys differ only in their dates, and the first has the earlier one.
func Precedes(a, b string) bool {
	first, isDated := Parse(a)
	second, bothDated := Parse(b)
	return isDated && bothDated && first.Series == second.Series && first.Time.Before(second.Time)
}
