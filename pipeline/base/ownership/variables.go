package ownership

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// variablesOf returns an export's variables, and the name of one of the job's whose value is
// unknown, if any. Older exports record none, so theirs are recovered from the expanded settings.
func variablesOf(x Export, job *plan.Plan) (values map[string]string, unknown string) {
	values = map[string]string{}
	if x.Identity != nil {
		maps.Copy(values, x.Identity.Variables)
	} else if x.Plan != nil {
		values = x.Plan.Parameters()
	}
	maps.DeleteFunc(values, func(_, value string) bool { return value == "" })
	if job.Identity == nil {
		return values, ""
	}
	var recovered map[string]string
	for _, name := range slices.Sorted(maps.Keys(job.Identity.Variables)) {
		if values[name] != "" {
			continue
		}
		if recovered == nil {
			recovered = matcher{x, job}.recover()
		}
		if recovered[name] != "" {
			values[name] = recovered[name]
		} else if job.Identity.Variables[name] != "" || x.Identity == nil && (x.Plan == nil || inTemplates(job, name)) {
			unknown = name
		}
	}
	return values, unknown
}

func inTemplates(job *plan.Plan, name string) bool {
	for _, template := range job.Templates {
		if slices.Contains(plan.VariablesOf(template), name) {
			return true
		}
	}
	return false
}

// matcher matches a job's templates against the settings that an export was made with.
type matcher struct {
	export Export
	job    *plan.Plan
}

// recover returns the values that the templates reveal. If settings disagree, a value that differs
// from the job's wins.
func (m matcher) recover() map[string]string {
	values := map[string]string{}
	for _, field := range slices.Sorted(maps.Keys(m.job.Templates)) {
		for name, value := range m.field(field) {
			if values[name] == "" || values[name] == m.job.Identity.Variables[name] {
				values[name] = value
			}
		}
	}
	return values
}

func (m matcher) field(field string) map[string]string {
	template, x := m.job.Templates[field], m.export
	text := plan.Plan{Columns: x.Columns}.Fields()[field]
	switch ours := m.job.Fields()[field]; {
	case x.Plan != nil:
		text = x.Plan.Fields()[field]
	case slices.Contains(x.To, ours):
		text = ours
	case field == plan.SourcePathField && len(m.job.Source.MorePaths) == 0:
		return m.files(template)
	}
	// Values may contain the template's separators, so the job's own are tried first.
	if values := m.match(template, text, syntax{capture: "(.+)", fixed: true}); values != nil {
		return values
	}
	return m.match(template, text, syntax{capture: "(.+)"})
}

// files matches the source's template against the files that the export read. A wildcard beside a
// variable can leave the value ambiguous; it is then unknown.
func (m matcher) files(template string) (values map[string]string) {
	for _, file := range m.export.Sources {
		for _, capture := range []string{"([^/]+)", "([^/]+?)"} {
			found := m.match(template, file, syntax{capture: capture, glob: true})
			if found == nil || values != nil && !maps.Equal(found, values) {
				return nil
			}
			values = found
		}
	}
	return values
}

// syntax says how a template becomes a regular expression.
type syntax struct {
	capture string // the expression for a variable
	fixed   bool   // variables that the job sets match only their values
	glob    bool   // the template is a glob or directory, and the text is a file
}

var wildcards = strings.NewReplacer(`\*\*/`, `(?:.*/)?`, `\*\*`, `.*`, `\*`, `[^/]*`, `\?`, `[^/]`)

// match returns the values with which a template expands to text, or nil.
func (m matcher) match(written, text string, s syntax) map[string]string {
	var names []string
	pattern := template.Regexp(written, s.literal, func(name string) string {
		value, userDefined := m.job.Identity.Variables[name]
		if !userDefined { // a column's value keeps its built-in variables
			return fmt.Sprintf("(?:%s|%s)", regexp.QuoteMeta(m.builtIn(name)), regexp.QuoteMeta("{"+name+"}"))
		}

		names = append(names, name)
		if s.fixed && value != "" {
			return "(" + regexp.QuoteMeta(value) + ")"
		}
		return s.capture
	})
	if s.glob {
		pattern += "(?:/.*)?"
	}
	re, err := regexp.Compile("^(?s:" + pattern + ")$")
	if err != nil { // a value is not UTF-8
		return nil
	}
	found := re.FindStringSubmatch(strings.TrimSuffix(text, "/"))
	if found == nil {
		return nil
	}
	values := map[string]string{}
	for i, name := range names {
		if values[name] != "" && values[name] != found[1+i] {
			return nil
		}
		values[name] = found[1+i]
	}
	return values
}

func (s syntax) literal(text string) string {
	text = regexp.QuoteMeta(text)
	if s.glob {
		return wildcards.Replace(text)
	}
	return text
}

func (m matcher) builtIn(name string) string {
	switch template.Base(name) {
	case plan.VarKey:
		return template.KeyValue(name, m.export.Key)
	case plan.VarJob:
		return m.export.Name
	}
	return plan.RunVariable(name, m.export.Run)
}
