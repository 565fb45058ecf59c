package spelling

import (
	"regexp"
	"strconv"
	"strings"
	"time"
)

var numericDate = regexp.MustCompile(`^(\d{4}|\d\d?)([-./])(\d\d?)[-./](\d{4}|\d\d?)(?:([ T])\d\d?:\d\d(:\d\d)?( [AP]M)?)?\b`)

// DateFormats returns the formats in which a text can be a date of numbers with a four-digit year, or nil.
func DateFormats(text string) (formats []string) {
	if len(text) < len("1/1/2026") || text[0] < '0' || text[0] > '9' {
		return nil
	}
	m := numericDate.FindStringSubmatch(text)
	if m == nil {
		return nil
	}
	clock := clockFormat(m[5], m[6] != "", m[7] != "")
	add := func(order, year, month, day string) {
		nMonth, _ := strconv.Atoi(month) // they are digits
		nDay, _ := strconv.Atoi(day)
		if (strings.HasPrefix(year, "19") || strings.HasPrefix(year, "20")) && len(year) == 4 && 1 <= nMonth && nMonth <= 12 && 1 <= nDay && nDay <= 31 {
			formats = append(formats, strings.ReplaceAll(order, " ", m[2])+clock)
		}
	}
	add("%Y %m %d", m[1], m[3], m[4])
	add("%d %m %Y", m[4], m[3], m[1])
	add("%m %d %Y", m[4], m[1], m[3])
	return formats
}

var shortDate = regexp.MustCompile(`^(\d\d?)([-./ ])(\d\d?|[A-Za-z]{3})[-./ ]\d\d(?:([ T])\d\d?:\d\d(:\d\d(?:\.\d+)?)?( [AP]M)?)?$`)

// ShortDateFormats returns the formats that have the layout of a date with a two-digit year, or nil.
// It does not check the ranges of the fields. The format that starts with the year comes last.
func ShortDateFormats(text []byte) []string {
	if len(text) < len("1/1/26") || text[0]-'0' > 9 {
		return nil
	}
	m := shortDate.FindSubmatch(text)
	if m == nil {
		return nil
	}

	orders := []string{"%d %m %y", "%m %d %y", "%y %m %d"}
	separator := string(m[2])
	if hasMonthName := len(m[3]) == 3; hasMonthName {
		orders = []string{"%d %b %y"}
	} else if separator == " " {
		return nil
	}

	clock := clockFormat(string(m[4]), len(m[5]) > 0, len(m[6]) > 0)
	for i, order := range orders {
		orders[i] = strings.ReplaceAll(order, " ", separator) + clock
	}
	return orders
}

// clockFormat returns the format of the time that follows a date after a separator, or "" without one.
func clockFormat(separator string, hasSeconds, hasHalf bool) string {
	if separator == "" {
		return ""
	}

	clock := separator + "%H:%M"
	if hasSeconds {
		clock += ":%S"
	}
	if hasHalf {
		clock = strings.Replace(clock, "%H", "%I", 1) + " %p"
	}
	return clock
}

// IsPlainISO is a fast test for the usual spelling of a date, or of a timestamp with seconds, which Temporal
// would not improve. It does not validate the text.
func IsPlainISO(text []byte) bool {
	if len(text) < len(time.DateOnly) || text[4] != '-' || text[7] != '-' {
		return false
	}
	if len(text) == len(time.DateOnly) {
		return true
	}

	if len(text) < len(time.DateTime) || text[13] != ':' || text[16] != ':' {
		return false
	}
	for _, c := range text[len(time.DateTime):] {
		if c != 'Z' && (c < '+' || c > ':') {
			return false
		}
	}
	return true
}
