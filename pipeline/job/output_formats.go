package job

import (
	"cmp"
	"slices"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
)

// variant is an output format that is another format with one option set. It takes that format's other
// options, and a plan names only that format. The files of a variant have its name as their extension.
type variant struct {
	name   string
	base   string // the name of a format.Kind
	option string
	values []any // the spellings of the option's value
}

var variants = []variant{
	{name: "tsv", base: "csv", option: "delimiter", values: []any{"\t", `\t`, "tab"}},
	{name: "json", base: "ndjson", option: "array", values: []any{true, "true"}},
}

func variantNamed(name string) (variant, bool) {
	i := slices.IndexFunc(variants, func(v variant) bool { return v.name == name })
	if i < 0 {
		return variant{}, false
	}
	return variants[i], true
}

func variantNames() []string {
	var names []string
	for _, v := range variants {
		names = append(names, v.name)
	}
	return names
}

// namedFormat returns the format that a source or sink names. JSON Lines is another name for NDJSON.
func (s *section) namedFormat() string {
	name := s.text("format", "")
	if name == "jsonl" {
		return "ndjson"
	}
	return name
}

// outputFormatOf returns the output format, or variant, that a lower-case extension stands for, or "".
func (d *decoding) outputFormatOf(ext string) string {
	switch {
	case textinput.TabSeparated(ext):
		return "tsv"
	case ext == "json":
		return "json"
	case ext == "xlsm": // Excel does not open an ordinary workbook under this name
		return ""
	}

	for _, k := range d.env.Kinds {
		if slices.Contains(k.Exts, ext) {
			return k.Name
		}
	}
	return ""
}

// useFormat sets the sink's format, which may be a variant.
func (s *sink) useFormat(name string) {
	// An array is not NDJSON, however the job asks for it.
	array, _ := variantNamed("json")
	if options, _ := s.values[name].(map[string]any); name == array.base && array.isValue(options[array.option]) {
		name = array.name
	}

	v, isVariant := variantNamed(name)
	if !isVariant {
		s.name = name
		return
	}

	s.name, s.variant = v.base, v.name
	options, _ := s.values[v.base].(map[string]any)
	if given := options[v.option]; given != nil && !v.isValue(given) {
		s.problem(v.base, "the option %s contradicts the format %s; remove it, or use %s", v.option, v.name, advice.Value(s.at("format"), v.base))
	}
	s.defaultOption(v.base, v.option, v.values[0])
}

func (v variant) isValue(given any) bool { return slices.Contains(v.values, given) }

// formatName returns the sink's format as the job names it.
func (s *sink) formatName() string { return cmp.Or(s.variant, s.name) }

// extension returns the extension of the sink's files, given that of its base format.
func (s *sink) extension(ext string) string {
	if s.variant == "" || ext == "" {
		return ext
	}

	_, compression := format.CutCompression(ext)
	return compression.Ext(s.variant)
}
