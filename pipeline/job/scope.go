package job

import "github.com/clinkctl/clinkctl/internal/scope"

// checkScope expands the variables of replace_where in a backend's options, and sets the mode that
// it implies.
func (d *decoding) checkScope(s *section, options map[string]any) {
	text, given := options["replace_where"].(string)
	if !given {
		return
	}
	parsed, err := scope.Parse(text)
	if err != nil {
		s.problem("replace_where", "%v", err)
	}
	for i, c := range parsed {
		parsed[i].Value = d.fillName(s.at("replace_where"), c.Value)
	}
	if options["replace_where"] = parsed.String(); options["mode"] == nil {
		options["mode"] = "replace"
	}
}
