package spelling

import (
	"regexp"
	"strconv"
	"strings"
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
	clock := ""
	if m[5] != "" {
		clock = m[5] + "%H:%M"
		if m[6] != "" {
			clock += ":%S"
		}
		if m[7] != "" {
			clock = strings.Replace(clock, "%H", "%I", 1) + " %p"
		}
	}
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
