package config

import (
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/pipeline/job"
)

// A command may move the value of a flag to another path, as export does with --table. --set then still
// reaches the flag's own path, also beside the flag.

// setPrefix starts the name of the place of a value that --set has given.
const setPrefix = "--set "

func isFromSet(place job.Place) bool { return strings.HasPrefix(place.Name, setPrefix) }

// givenValue is a setting's value with its origin.
type givenValue struct {
	value any
	place job.Place
}

// override is a setting that --set has given after something else.
type override struct {
	path         string
	earlier, set givenValue
}

func (s *Settings) givenAt(path string) givenValue {
	return givenValue{ValueAt(s.Values, path), s.places[path]}
}

func (s *Settings) give(path string, g givenValue) {
	_ = s.Set(path, g.value) // fails only below a scalar, which the decoder reports
	s.places[path] = g.place
}

// recordOverride keeps the value, if any, that --set has just replaced.
func (s *Settings) recordOverride(path string, earlier givenValue) {
	if earlier.place.Name != "" && !isFromSet(earlier.place) {
		s.overrides = append(s.overrides, override{path, earlier, s.givenAt(path)})
	}
}

// Reassign calls assign, which may Move settings. It sees the values of flags that --set overrides, and
// --set applies again afterwards.
func (s *Settings) Reassign(assign func(*Settings)) {
	for _, o := range s.overrides {
		s.give(o.path, o.earlier)
	}

	assign(s)

	for _, o := range s.overrides {
		s.give(o.path, o.set)
	}
}

// Clone returns a copy whose job settings can be changed independently.
func (s *Settings) Clone() *Settings {
	clone := *s
	clone.Values = cloneTree(s.Values).(map[string]any)
	clone.places = maps.Clone(s.places)
	return &clone
}

func cloneTree(tree any) any {
	switch t := tree.(type) {
	case map[string]any:
		clone := maps.Clone(t)
		for name, value := range t {
			clone[name] = cloneTree(value)
		}
		return clone
	case []any:
		clone := slices.Clone(t)
		for i, value := range t {
			clone[i] = cloneTree(value)
		}
		return clone
	}
	return tree
}
