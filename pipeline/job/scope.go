package job

import (
	"fmt"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/internal/table/scope"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/stage"
)

// checkScope validates replace_where in a backend's options, expands its variables, and sets the mode
// that it implies. An invalid one is removed, so that the backend does not report it again.
func (d *decoding) checkScope(s *section, backend *stage.Backend, options map[string]any) {
	text, _ := options["replace_where"].(string)
	delete(options, "replace_where")
	if text == "" {
		return
	}

	d.warnUnexpanded(s.at("replace_where"), text, template.InValue)
	parsed, err := scope.Parse(text)
	switch mode := options["mode"]; {
	case err != nil:
		s.problem("replace_where", "%v", err)
	case backend.Capabilities(stage.Place{Shape: map[string]any{"mode": "replace", "replace_where": text}}).Scope == "":
		s.problem("replace_where", "the %s backend cannot replace rows; remove it, or write to PostgreSQL, MySQL, SQLite or Iceberg", backend.Name)
	case mode != nil && mode != "replace":
		s.problem("replace_where", "cannot be combined with %s; remove the mode", advice.Value("mode", fmt.Sprint(mode)))
	default:
		for i, c := range parsed {
			parsed[i].Value = d.scopeValue(s.at("replace_where"), c.Value)
			if day, err := time.Parse("20060102", parsed[i].Value); c.Day && err == nil { // as keys often are
				parsed[i].Value = day.Format(time.DateOnly)
			}
		}
		options["replace_where"] = parsed.String()
		d.noteKey(parsed.String(), text)
		options["mode"] = "replace"
	}
}

// scopeValue expands the variables in a condition's value. They are data, so they may hold any text.
func (d *decoding) scopeValue(at, template string) string {
	value := plan.Expand(template, func(name string) string {
		if _, isOwn := d.own[name]; !isOwn && (name == plan.VarFile || name == plan.VarPath) {
			d.fileScope = at
			return "" // each run fills it in
		}
		if plan.RunVariable(name, d.next) != "" {
			d.problem(at, "uses {%s}, which changes with every run, so a retry or correction would replace other rows; use {key} instead", name)
			return ""
		}
		if value, set := d.own[name]; set && value == "" && !d.env.Loose {
			d.problem(at, "uses {%s}, which is empty; give it a value", name)
		}
		value, _ := d.stands(at, name)
		return value
	})
	d.expanded.add(value, template)
	return value
}
