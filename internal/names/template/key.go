package template

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ncruces/go-strftime"

	"github.com/clinkctl/clinkctl/internal/names/datekey"
)

// Key is the variable for the idempotency key. {key:FORMAT} is the key's date in a strftime format.
const Key = "key"

// IsKey reports whether a variable is {key} or {key:FORMAT}.
func IsKey(name string) bool { return Base(name) == Key }

// UsesKey reports whether a template has {key} or {key:FORMAT}.
func UsesKey(text string) bool { return slices.ContainsFunc(Names(text), IsKey) }

// KeyFormat returns the format of {key:FORMAT}.
func KeyFormat(name string) (format string, ok bool) { return strings.CutPrefix(name, Key+":") }

// IsKeyFormatInCode reports whether a variable counts as {key:FORMAT} under CodePattern.
func IsKeyFormatInCode(name string) bool {
	_, formatted := KeyFormat(name)
	return formatted && codeVariable.MatchString("{"+name+"}")
}

// ValidFormat reports whether strftime supports every directive in a format.
func ValidFormat(format string) bool {
	format = strings.ReplaceAll(format, "%%", "")
	return !strings.Contains(strftime.Format(format, time.Time{}), "%") // unknown directives are kept
}

// KeyValue returns the value of {key} or {key:FORMAT}. It returns "" for any other variable, for an
// invalid format, and for a format if the key has no date.
func KeyValue(name, key string) string {
	if name == Key {
		return key
	}

	format, formatted := KeyFormat(name)
	if !formatted || !ValidFormat(format) {
		return ""
	}
	date, dated := datekey.Parse(key)
	if !dated {
		return ""
	}
	return strftime.Format(format, date.Time)
}

// ExpandKey expands the variables for which KeyValue has a value.
func ExpandKey(text, key string) string {
	return Expand(text, func(name string) string { return KeyValue(name, key) })
}

// ExpandKeyInPath is ExpandKey for a path. ok is false if the key cannot have such a path, because a
// value is missing or would leave its segment.
func ExpandKeyInPath(text, key string) (path string, ok bool) {
	for _, name := range Names(text) {
		value := KeyValue(name, key)
		invalid := strings.ContainsAny(value, `/\`) || strings.Trim(value, ".") == ""
		if IsKey(name) && invalid {
			return "", false
		}
	}
	return ExpandKey(text, key), true
}

// SharedByKeys reports whether a template has the same text for a key and for the previous or next
// one, as {key:%Y-%m} has for days.
func SharedByKeys(text, key string) bool {
	date, dated := datekey.Parse(key)
	if !dated {
		return false
	}

	own := ExpandKey(text, key)
	return own == ExpandKey(text, date.Add(-1).String()) || own == ExpandKey(text, date.Add(1).String())
}

// MaskKeyFormats replaces each {key:FORMAT} with a plain variable, because a URL parser would take
// the format for invalid escapes. restore puts the formats back into the parser's result.
func MaskKeyFormats(text string) (masked string, restore func(string) string) {
	var pairs []string
	masked = Expand(text, func(name string) string {
		format, formatted := KeyFormat(name)
		if !formatted {
			return ""
		}
		mask := fmt.Sprintf("{key_%x}", format)
		pairs = append(pairs, mask, "{"+name+"}")
		return mask
	})
	return masked, strings.NewReplacer(pairs...).Replace
}

var relativeDate = regexp.MustCompile(`\{date(-\d{1,5})?\}`)

// HasRelativeDate reports whether the text of a key has {date} or {date-N}.
func HasRelativeDate(key string) bool { return relativeDate.MatchString(key) }

// ExpandRelativeDates replaces {date} and {date-N} in the text of a key with days in UTC.
func ExpandRelativeDates(key string, now time.Time) string {
	return relativeDate.ReplaceAllStringFunc(key, func(match string) string {
		days, _ := strconv.Atoi(relativeDate.FindStringSubmatch(match)[1]) // 0 for {date}
		return now.UTC().AddDate(0, 0, days).Format(time.DateOnly)
	})
}
