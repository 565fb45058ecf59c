package job

import (
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/textinput"
	"github.com/clinkctl/clinkctl/setting"
)

// allowsWorkbook reports whether a source that is named like a workbook is read as one. A CSV option
// that sheets lack, such as a delimiter, means that it is misnamed text.
func (d *decoding) allowsWorkbook(s *section) bool {
	i := slices.IndexFunc(d.env.Kinds, func(k format.Kind) bool { return k.Name == textinput.Workbook })
	if i < 0 {
		return false
	}
	given, _ := s.values["csv"].(map[string]any)
	for name := range given {
		if !slices.ContainsFunc(d.env.Kinds[i].Options(), func(k setting.Key) bool { return k.Path == name }) {
			return false
		}
	}
	return true
}

// shareCSVOptions moves the csv options of a workbook source to its own section, so that flags such
// as --skip, and the advice that names them, apply to sheets too.
func (s *section) shareCSVOptions(formatName string) {
	shared, ok := s.values["csv"].(map[string]any)
	own, isMapping := s.values[formatName].(map[string]any)
	malformed := !isMapping && s.values[formatName] != nil
	if formatName != textinput.Workbook || !ok || malformed {
		return
	}
	options := map[string]any{}
	maps.Copy(options, own)
	maps.Copy(options, shared)
	s.values = maps.Clone(s.values)
	s.values[formatName] = options
	delete(s.values, "csv")
}
