package config

import (
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/wiring"
	"github.com/clinkctl/clinkctl/pipeline/job"
	"github.com/clinkctl/clinkctl/setting"
)

// DescribedKeys returns the decoder's settings with the help text from JobKeys.
func DescribedKeys(w wiring.Wiring) []setting.Key {
	keys, table := job.Keys(w.Formats, w.Backends), JobKeys()
	for i, k := range keys {
		if at := slices.IndexFunc(table, func(o Option) bool { return o.Path == k.Path }); at >= 0 {
			keys[i].Help = table[at].Help
		}
	}
	return keys
}

// Section is a format or backend, whose options appear under its name in a job file.
type Section struct {
	Name    string
	Options []setting.Key
}

// Sections returns the formats and backends of w that have options.
func Sections(w wiring.Wiring) []Section {
	var parts []Section
	for _, k := range w.Formats {
		parts = append(parts, Section{k.Name, k.Options()})
	}
	for _, b := range w.Backends {
		if b.Expand != nil {
			parts = append(parts, Section{b.Name, b.Options})
		}
	}
	return parts
}

// UsageOf returns a setting's help with its choices and default.
func UsageOf(k setting.Key) string {
	var notes []string
	onlyChoices := len(k.Choices) > 0 && !slices.Contains(k.Takes, setting.Whole)
	if onlyChoices {
		notes = []string{"one of " + strings.Join(k.Choices, ", ")}
	}
	if k.Default != "" && k.Default != "false" {
		notes = append(notes, "default "+k.Default)
	}
	if len(notes) == 0 {
		return k.Help
	}
	return WithNote(k.Help, strings.Join(notes, "; "))
}

// WithNote appends a note in parentheses, merging it with one that is already there.
func WithNote(help, note string) string {
	if open, ok := strings.CutSuffix(help, ")"); ok {
		return open + "; " + note + ")"
	}
	return help + " (" + note + ")"
}

// DescribeFlags adds the decoder's types, choices and defaults to a command's flag help.
func DescribeFlags(flags *pflag.FlagSet, w wiring.Wiring) {
	keys := DescribedKeys(w)
	for _, s := range Sections(w) { // a flag for a format's option has its own help and default
		for _, k := range setting.Below("source."+s.Name, s.Options) {
			keys = append(keys, setting.Key{Path: k.Path, Takes: k.Takes})
		}
	}
	for _, o := range JobOptions() {
		f, i := flags.Lookup(o.Name()), slices.IndexFunc(keys, func(k setting.Key) bool { return k.Path == o.Path })
		if f == nil || i < 0 || f.Usage != o.Help { // already described, or specific to this command
			continue
		}
		keys[i].Help = o.Help
		f.Usage = UsageOf(keys[i])
		if value, ok := f.Value.(*onceValue); ok && value.kind == "" && !value.repeats && len(keys[i].Takes) > 0 && keys[i].Takes[0] != setting.Text {
			value.kind = placeholder(keys[i].Takes[0])
		}
	}
}

// placeholder returns the word that stands for a flag's value in the help.
func placeholder(kind setting.Kind) string {
	switch kind {
	case setting.Truth:
		return "true|false"
	case setting.Texts, setting.Pairs:
		return "list"
	}
	return string(kind)
}
