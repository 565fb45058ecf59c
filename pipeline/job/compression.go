package job

import (
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/decode"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
	"github.com/clinkctl/clinkctl/setting"
)

// outputCodecs returns the codecs with which a format can compress its output.
func outputCodecs(k format.Kind) []string {
	for _, o := range k.Options() {
		if o.Path == "compression" {
			return slices.DeleteFunc(slices.Clone(o.Choices), func(c string) bool { return c == string(format.ByName) || textinput.IsReadOnly(c) })
		}
	}
	return nil
}

// applyCompression reads a sink's compression, which is shorthand for the option of its format and
// takes precedence over it. It returns the codec, or "" if there is no valid one.
func (s *sink) applyCompression(formatName string) string {
	var all, supported []string
	for _, k := range s.d.env.Kinds {
		codecs := outputCodecs(k)
		if k.Name == formatName {
			supported = codecs
		}
		for _, c := range codecs {
			if !slices.Contains(all, c) {
				all = append(all, c)
			}
		}
	}

	codec := decode.Get(s.mapping(), setting.Key{Path: "compression", Choices: all}, "", decode.Choice(all...))
	if formatName == textinput.Workbook && codec != "" && codec != string(format.Uncompressed) {
		s.problem("compression", "a workbook is already compressed, and Excel would not open it with %s; remove the setting, and end a file's name in .xlsx", codec)
		return ""
	}

	given, isMapping := s.values[formatName].(map[string]any)
	malformed := !isMapping && s.values[formatName] != nil
	if codec == "" || supported == nil || malformed { // the format's own errors are reported later
		return ""
	}
	if !slices.Contains(supported, codec) {
		s.problem("compression", "%s output cannot be compressed with %s; use one of %s", formatName, codec, strings.Join(supported, ", "))
		return ""
	}

	// The caller's settings must not change, so the options are copied.
	options := map[string]any{}
	maps.Copy(options, given)
	options["compression"] = codec
	s.values[formatName] = options
	return codec
}
