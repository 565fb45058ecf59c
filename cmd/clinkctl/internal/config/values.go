package config

import (
	"strconv"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/names/location"
)

// Duration returns an option's value as a non-negative duration, or absent if it has none.
func (s *Settings) Duration(o Option, absent time.Duration) (time.Duration, error) {
	text := s.Text(o)
	if text == "" {
		return absent, nil
	}
	d, err := time.ParseDuration(text)
	if err != nil || d < 0 {
		return 0, UsageErrorf("--%s must be a duration such as 500ms, 30s or 5m, got %q", o.Name(), text)
	}
	return d, nil
}

// SetDefault sets a value unless the setting already has one.
func (s *Settings) SetDefault(path, value string) error {
	if ValueAt(s.Values, path) != nil {
		return nil
	}
	if err := s.Set(path, value); err != nil {
		return UsageErrorf("%w", err)
	}
	return nil
}

// Move gives the value at a path to another, unless that has one. Errors still cite its origin. A value
// of --set stays, because the user has named its path.
func (s *Settings) Move(from, to string) {
	value := ValueAt(s.Values, from)
	if value == nil || isFromSet(s.where(from)) {
		return
	}
	if ValueAt(s.Values, to) != nil || s.Set(to, value) != nil {
		return
	}
	s.places[to] = s.where(from)

	// Remove the setting, and a format's section that it leaves empty, which would imply that format.
	section, name := SplitPath(from)
	values := ValueAt(s.Values, section).(map[string]any)
	delete(values, name)
	above, last := SplitPath(section)
	if parent, ok := ValueAt(s.Values, above).(map[string]any); ok && len(values) == 0 {
		delete(parent, last)
	}
}

// ValueAt returns the value at a dotted path, or nil.
func ValueAt(tree any, path string) any {
	for name := range strings.SplitSeq(path, ".") {
		switch t := tree.(type) {
		case map[string]any:
			tree = t[name]
		case []any:
			i, err := strconv.Atoi(name)
			if err != nil || i < 0 || i >= len(t) {
				return nil
			}
			tree = t[i]
		default:
			return nil
		}
	}
	return tree
}

// CheckLocalFiles rejects a URL in an option that names a local file.
func (s *Settings) CheckLocalFiles(options ...Option) error {
	for _, o := range options {
		if location.NotPath(s.Text(o)) {
			return UsageErrorf("--%s must be a local file, not a URL; start an unusual name with ./", o.Name())
		}
	}
	return nil
}

// NeedsStateFlag reports whether suggested commands need --state to find the same state.
func (s *Settings) NeedsStateFlag() bool {
	place, given := s.places["state"]
	return given && place.Name != StateOption().Env()
}

// Text returns an option's value as a string.
func (s *Settings) Text(o Option) string { return s.viper.GetString(o.key()) }

// IsEmpty reports whether an option was given with an empty value.
func (s *Settings) IsEmpty(o Option) bool { return s.viper.IsSet(o.key()) && s.Text(o) == "" }

// Count returns a command option's value as an integer from 1 to 1000, or absent if it has none.
func (s *Settings) Count(flag string, absent int) (int, error) {
	text := s.Text(Option{Flag: flag})
	if text == "" {
		return absent, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > 1000 {
		return 0, UsageErrorf("--%s must be an integer from 1 to 1000, got %q", flag, text)
	}
	return n, nil
}
