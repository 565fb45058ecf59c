package job

import (
	"maps"
	"slices"
	"strings"
)

// Default is a setting whose value is derived from other settings, so plan shows it.
type Default struct {
	Path  string // such as "sinks.0.mode"
	Value any    // a string, a boolean or a list of strings
}

// editable replaces a mapping of s with a copy, and returns that. Decoding reports any other value.
func (s *section) editable(name string) *section {
	values, isMapping := s.values[name].(map[string]any)
	values = maps.Collect(maps.All(values))
	if isMapping || s.values[name] == nil {
		s.values[name] = values
	}
	return &section{d: s.d, path: s.at(name), values: values}
}

// supply sets a default, unless the setting is given.
func (s *section) supply(name string, value any) {
	if s.values[name] == nil {
		s.values[name] = value
		s.noteDefault(name, value)
	}
}

// noteDefault records the value that decoding has derived for a setting which is not given.
func (s *section) noteDefault(name string, value any) {
	s.d.defaults = append(s.d.defaults, Default{s.at(name), value})
}

// has reports whether the setting at a dotted path is given.
func (s *section) has(path string) bool { return valueAt(s.values, path) != nil }

// valueAt returns the setting at a dotted path through mappings, or nil.
func valueAt(value any, path string) any {
	for name := range strings.SplitSeq(path, ".") {
		values, _ := value.(map[string]any)
		value = values[name]
	}
	return value
}

// supplied returns the default at a path, if one has been set.
func (d *decoding) supplied(path string) (Default, bool) {
	i := slices.IndexFunc(d.defaults, func(x Default) bool { return x.Path == path })
	if i < 0 {
		return Default{}, false
	}
	return d.defaults[i], true
}
