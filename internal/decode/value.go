package decode

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/setting"
)

// Parser converts a raw value. Scalars may arrive as strings, as they do from flags.
type Parser[T any] func(raw any) (T, error)

// Describe formats a raw value for an error message.
func Describe(raw any) string {
	switch v := raw.(type) {
	case nil:
		return "null"
	case string:
		return strconv.Quote(v)
	case map[string]any:
		return "a mapping"
	case []any:
		if len(v) == 0 {
			return "an empty list"
		}
		return "a list"
	case time.Time:
		return "a date"
	}
	return fmt.Sprint(raw)
}

// Mismatch returns the error "must be WANT, got RAW".
func Mismatch(want string, raw any) error {
	return fmt.Errorf("must be %s, got %s", want, Describe(raw))
}

// String parses a string, which may be empty.
func String(raw any) (string, error) {
	switch v := raw.(type) {
	case string:
		return v, nil
	case []any:
		return "", Mismatch("a string", raw)
	case map[string]any:
		return "", fmt.Errorf("%w; quote a value that starts with {", Mismatch("a string", raw))
	}
	return "", fmt.Errorf("%w; put it in quotes", Mismatch("a string", raw))
}

// Strings parses a list of strings. A single string counts as a list of one.
func Strings(raw any) ([]string, error) {
	list, ok := raw.([]any)
	if !ok {
		list = []any{raw}
	}
	var values []string
	for _, item := range list {
		s, ok := item.(string)
		if !ok {
			return nil, fmt.Errorf("must contain only strings, got %s; put it in quotes", Describe(item))
		}
		values = append(values, s)
	}
	return values, nil
}

// Choice returns a parser that accepts one of the given strings.
func Choice(choices ...string) Parser[string] {
	return func(raw any) (string, error) {
		s, ok := raw.(string)
		if ok && slices.Contains(choices, s) {
			return s, nil
		}
		want := choices[len(choices)-1]
		if len(choices) > 1 {
			want = strings.Join(choices[:len(choices)-1], ", ") + " or " + want
		}
		if !ok && slices.Contains(choices, Describe(raw)) { // YAML read the word as null or a bool
			return String(raw)
		}
		return "", Mismatch(want, raw)
	}
}

// Bool parses true or false.
func Bool(raw any) (bool, error) {
	switch raw {
	case true, "true":
		return true, nil
	case false, "false":
		return false, nil
	}
	return false, Mismatch("true or false", raw)
}

// Int returns a parser that accepts an integer from lo to hi, inclusive.
func Int(lo, hi int64) Parser[int64] {
	return func(raw any) (int64, error) {
		n, err := strconv.ParseInt(fmt.Sprint(raw), 10, 64)
		if err != nil {
			return 0, Mismatch("an integer", raw)
		}
		return inRange(n, lo, hi)
	}
}

func inRange[T ~int64](n, lo, hi T) (int64, error) {
	switch {
	case lo <= n && n <= hi:
		return int64(n), nil
	case hi == math.MaxInt64:
		return 0, fmt.Errorf("must be at least %v, got %v", lo, n)
	}
	return 0, fmt.Errorf("must be from %v to %v, got %v", lo, hi, n)
}

// Size returns a parser that accepts from lo to hi bytes, written as 1048576 or 1MiB. Decimal units
// such as MB are rejected because tools disagree on their meaning.
func Size(lo, hi int64) Parser[int64] {
	return func(raw any) (int64, error) {
		text := fmt.Sprint(raw)
		digits := strings.TrimRight(text, "KMGTkmgtiBb \t")
		unit := strings.TrimSpace(text[len(digits):])
		scale := int64(1)
		for i, name := range []string{"KiB", "MiB", "GiB", "TiB"} {
			size := int64(1) << (10 * (i + 1))
			if unit == name {
				scale = size
			} else if slices.Contains([]string{name[:1], name[:1] + "B", name[:1] + "IB"}, strings.ToUpper(unit)) {
				return 0, fmt.Errorf("has an ambiguous unit in %q; use %s (%d bytes)", text, name, size)
			}
		}
		n, err := strconv.ParseInt(strings.TrimSpace(digits), 10, 64)
		switch {
		case err != nil || unit != "" && scale == 1:
			return 0, Mismatch("a whole number of bytes, KiB, MiB, GiB or TiB", raw)
		case n > math.MaxInt64/scale || n < math.MinInt64/scale:
			return 0, fmt.Errorf("is out of range: %q", text)
		}
		return inRange(setting.Bytes(n*scale), setting.Bytes(lo), setting.Bytes(hi))
	}
}

// Duration parses a non-negative duration such as 30s or 1h30m. Only zero may omit the unit.
func Duration(raw any) (time.Duration, error) {
	text := fmt.Sprint(raw)
	if n, err := strconv.Atoi(text); err == nil && n == 0 {
		return 0, nil
	}
	d, err := time.ParseDuration(text)
	switch {
	case err != nil:
		return 0, Mismatch("a duration such as 500ms, 30s or 1h30m", raw)
	case d < 0:
		return 0, fmt.Errorf("must not be negative, got %s", text)
	}
	return d, nil
}

// Alternatives returns the end of an error about an unknown key.
func Alternatives(known []string) string {
	if len(known) == 0 {
		return "; remove it"
	}
	return "; valid keys: " + strings.Join(known, ", ")
}
