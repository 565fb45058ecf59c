package job

import (
	"errors"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/decode"
	"github.com/clinkctl/clinkctl/setting"
	"github.com/clinkctl/clinkctl/stage"
)

// maxWhole bounds whole numbers that have no bound of their own.
const maxWhole = math.MaxInt64

// section is one mapping of a job. What is asked for is known; close reports all else.
type section struct {
	d      *decoding
	path   string
	values map[string]any
	given  bool           // it is there
	broken bool           // it is there, and no mapping
	fields decode.Mapping // use through mapping()
}

// at is the path of a setting in the section.
func (s *section) at(name string) string {
	if s.path == "" {
		return name
	}
	return s.path + "." + name
}

func (s *section) problem(name, text string, args ...any) { s.d.problem(s.at(name), text, args...) }

// value gives a setting, nil if it is not given.
func (s *section) value(name string, takes ...setting.Kind) any {
	return s.take(setting.Key{Path: name, Takes: takes})
}

// mapping returns the section's decoder. It is rebound on each use because sections are copied and
// their values replaced while a job is decoded.
func (s *section) mapping() *decode.Mapping {
	s.fields.Values, s.fields.NullIsUnset = s.values, true
	s.fields.Report = func(name string, err error) { s.problem(name, "%v", err) }
	return &s.fields
}

// take is like value for a fully described key.
func (s *section) take(k setting.Key) any {
	v, _ := s.mapping().Lookup(k)
	return v
}

// section gives a mapping in the section, an empty one if there is none.
func (s *section) section(name string) *section {
	return s.d.sectionOf(s.at(name), s.value(name, setting.Mapping))
}

func (d *decoding) sectionOf(path string, value any) *section {
	s := &section{d: d, path: path, given: value != nil}
	if value == nil {
		return s
	}
	m, ok := value.(map[string]any)
	if !ok {
		s.broken = true
		d.problem(path, "%v", decode.Mismatch("a mapping (key: value)", value))
	}
	s.values = maps.Clone(m) // decoding adds defaults, and the caller's settings must not change
	return s
}

// text returns a non-empty string. Other scalars are taken as written, so 007 stays "007".
func (s *section) text(name, fallback string) string {
	k := setting.Key{Path: name, Takes: []setting.Kind{setting.Text}, Default: fallback}
	return decode.Get(s.mapping(), k, fallback, func(v any) (string, error) {
		if v == "" {
			return "", errors.New("is empty")
		}
		text, err := decode.String(v)
		if written := s.d.where(s.at(name)).Text; err != nil && written != "" {
			return written, nil
		}
		return text, err
	})
}

// choice returns one of values. The first is the default.
func (s *section) choice(name string, values ...string) string {
	k := setting.Key{Path: name, Choices: values, Default: values[0]}
	return decode.Get(s.mapping(), k, values[0], decode.Choice(values...))
}

// whole returns an integer from least to most, inclusive.
func (s *section) whole(name string, fallback, least, most int64) int64 {
	k := setting.Key{Path: name, Takes: []setting.Kind{setting.Whole}, Default: setting.Shown(fallback), Least: least, Most: most}
	return decode.Get(s.mapping(), k, fallback, decode.Int(least, most))
}

// size returns a number of bytes, no smaller than least.
func (s *section) size(name string, fallback, least int64) int64 {
	k := setting.Key{Path: name, Takes: []setting.Kind{setting.Size}, Default: setting.Shown(setting.Bytes(fallback)), Least: least, Most: maxWhole}
	return decode.Get(s.mapping(), k, fallback, decode.Size(least, maxWhole))
}

// duration returns a non-negative duration.
func (s *section) duration(name string, fallback time.Duration) time.Duration {
	k := setting.Key{Path: name, Takes: []setting.Kind{setting.Duration}, Default: setting.Shown(fallback)}
	return decode.Get(s.mapping(), k, fallback, decode.Duration)
}

// truth returns a boolean that defaults to false.
func (s *section) truth(name string) bool { return s.truthOr(name, false) }

// truthOr returns a boolean.
func (s *section) truthOr(name string, fallback bool) bool {
	k := setting.Key{Path: name, Takes: []setting.Kind{setting.Truth}, Default: setting.Shown(fallback)}
	return decode.Get(s.mapping(), k, fallback, decode.Bool)
}

// close reports the keys that were never requested as unknown.
func (s *section) close() {
	m := s.mapping()
	s.d.keys = append(s.d.keys, setting.Below(s.path, m.Keys)...)
	known := slices.Sorted(slices.Values(m.Names()))
	for _, name := range m.Unknown() {
		s.problem(name, "unknown key%s", s.alternatives(name, known))
	}
}

// onlyFlags describe one invocation, so a job file cannot set them.
var onlyFlags = []string{"key", "keys", "again", "overwrite", "timeout", "wait", "metrics-file", "events", "progress", "log-format", "quiet", "temporal"}

// alternatives says what to write instead of an unknown setting.
func (s *section) alternatives(name string, known []string) string {
	if flag := strings.ReplaceAll(name, "_", "-"); s.path == "" && slices.Contains(onlyFlags, flag) {
		return "; it is only a flag, so pass --" + flag + " on the command line"
	}
	if s.path == "" && slices.ContainsFunc(s.d.env.Backends, func(b stage.Backend) bool { return b.Name == name }) {
		return "; a connector's options belong to a sink or the source, as in sinks.0." + name + ".OPTION"
	}
	if v, isVariant := variantNamed(name); isVariant && slices.Contains(known, v.base) {
		return "; the options of " + name + " are those of " + v.base + ", as in " + s.at(v.base) + ".OPTION"
	}
	return decode.Alternatives(known)
}
