package config

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/pflag"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/job"
)

func TestUnknownVariables(t *testing.T) {
	got := UnknownVariables([]string{"CLINKCTL_ON_BADROW=reject", "CLINKCTL_ON_BAD_ROW=reject", "CLINKCTL_TEST_CACHE=x", "CLINKCTL_ZZZZZZZZ=", "HOME=/"}, JobOptions())
	want := []string{"ignoring unknown environment variable CLINKCTL_ON_BADROW", "ignoring unknown environment variable CLINKCTL_ZZZZZZZZ"}
	if diff := cmp.Diff(want, message.List(got).Strings()); diff != "" {
		t.Error(diff)
	}
}

func TestSets(t *testing.T) {
	for _, c := range []struct {
		path string
		text string
		want any
	}{
		{"a.b", "1", m{"a": m{"b": 1}}},
		{"A.b", "1", m{"a": m{"b": 1}}},
		{"a.0.b", "x", m{"a": []any{m{"b": "x"}}}},
		{"sinks.1.format", "csv", m{"sinks": []any{m{"to": "x"}, m{"format": "csv"}}}},
		{"sinks.0.to", "y", m{"sinks": []any{m{"to": "y"}}}},
		{"a", "", m{"a": ""}},
		{"a", ";", m{"a": ";"}},
		{"a", ",", m{"a": ","}},
		{"a", "|", m{"a": "|"}},
		{"a", "#", m{"a": "#"}},
		{"a", "~", m{"a": "~"}},
		{"a", "&", m{"a": "&"}},
		{"a", "x #y", m{"a": "x #y"}},
		{"a", "x: y", m{"a": "x: y"}},
		{"a", "- x", m{"a": "- x"}},
		{"a", "!!str 1", m{"a": "!!str 1"}},
		{"a", `\N`, m{"a": `\N`}},
		{"a", `"1"`, m{"a": "1"}},
		{"a", "[x, 2]", m{"a": []any{"x", 2}}},
		{"a", "{key}_{part}.dat", m{"a": "{key}_{part}.dat"}},
		{"a", "[x]y", m{"a": "[x]y"}},
		{"a", "{b: true}", m{"a": m{"b": true}}},
	} {
		s := &Settings{Values: m{}}
		if strings.HasPrefix(c.path, "sinks") {
			s.Values = m{"sinks": []any{m{"to": "x"}}}
		}
		value, _, _ := parseSetValue(c.text, 1)
		if err := s.Set(c.path, value); err != nil {
			t.Errorf("%s=%s: %v", c.path, c.text, err)
		}
		if diff := cmp.Diff(c.want, any(s.Values)); diff != "" {
			t.Errorf("%s=%s: %s", c.path, c.text, diff)
		}
	}
	for _, path := range []string{"sinks.2.to", "sinks.x", "sinks.-1", "sinks.0.to.x"} {
		s := &Settings{Values: m{"sinks": []any{m{"to": "x"}}}}
		if err := s.Set(path, 1); err == nil {
			t.Errorf("%s was set: %v", path, s.Values)
		}
	}
}

type m = map[string]any

func TestLines(t *testing.T) {
	places, err := yamlPositions("dir/j.yaml", []byte("name: x\nsource:\n  Path: a\n  columns:\n    - {name: id}\n    - name: b\n      type: int64\n"))
	if err != nil {
		t.Fatal(err)
	}
	for path, line := range map[string]int{"name": 1, "source": 2, "source.path": 3, "source.columns": 4, "source.columns.0": 5,
		"source.columns.0.name": 5, "source.columns.1.type": 7} {
		if got := places[path]; got.Name != "j.yaml" || got.Line != line {
			t.Errorf("%s is at %v and not in line %d", path, got, line)
		}
	}
	s := Settings{places: places}
	for path, want := range map[string]string{"source.columns.1.required": "j.yaml:6", "sinks": "j.yaml", "source.csv.quote": "j.yaml:2"} {
		if got := s.where(path).String(); got != want {
			t.Errorf("%s would be at %s and not at %s", path, got, want)
		}
	}
	if places, err := yamlPositions("empty.yaml", nil); err != nil || len(places) != 1 {
		t.Errorf("an empty file is %v, %v", places, err)
	}
}

// Job validation errors are never attributed to a command-only flag.
func TestSettingsOfCommandsHaveNoPlace(t *testing.T) {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	key := CommandOption("key", "")
	AddFlags(flags, key)
	if err := flags.Parse([]string{"--key", "k"}); err != nil {
		t.Fatal(err)
	}
	s, err := Load("", flags, []Option{key}, job.Env{Getenv: func(string) string { return "" }})
	if err != nil {
		t.Fatal(err)
	}
	if len(s.Values) != 0 || s.where("source").String() != "" || s.Text(key) != "k" {
		t.Errorf("%v, %v, %q", s.Values, s.where("source"), s.Text(key))
	}
}
