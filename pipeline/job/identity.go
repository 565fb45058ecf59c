package job

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/decode"
	"github.com/clinkctl/clinkctl/internal/message/redact"
	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/setting"
)

// expansions records where a job uses its own variables, which are part of its identity.
type expansions struct {
	names     []string
	templates map[string]string // by expanded text; "" if several templates expand to it
	withKey   map[string]string // as in plan.Job
}

// add records that a template without secrets expands to text.
func (e *expansions) add(text, template string) {
	names := userVariables(plan.VariablesOf(template))
	if len(names) == 0 {
		return
	}
	e.names = append(e.names, names...)

	if e.templates == nil {
		e.templates = map[string]string{}
	}
	if other, ok := e.templates[text]; ok && other != template {
		template = ""
	}
	e.templates[text] = template
}

// written returns texts with the job's own variables in place of their values, in a fixed order.
func (e *expansions) written(texts []string) string {
	var all []string
	for _, text := range texts {
		all = append(all, cmp.Or(e.templates[text], text))
	}
	slices.Sort(all)
	return strings.Join(all, ",")
}

// addPath is add for a path that has been made absolute. It keeps the resolved segments that
// precede the first variable.
func (e *expansions) addPath(resolved, written string) {
	resolvedSegments := strings.Split(strings.TrimRight(resolved, "/"), "/")
	writtenSegments := strings.Split(strings.TrimRight(written, "/"), "/")

	first := slices.IndexFunc(writtenSegments, func(s string) bool { return len(plan.VariablesOf(s)) > 0 })
	if first >= 0 {
		tail := writtenSegments[first:]
		head := resolvedSegments[:max(len(resolvedSegments)-len(tail), 0)]
		e.add(resolved, strings.Join(append(head, tail...), "/"))
	}
}

// addURL is add for a URL that may hold credentials. A variable counts only if it is part of the
// server's password-free name.
func (e *expansions) addURL(shown, written string, values map[string]string) {
	template := shown
	for _, name := range userVariables(plan.VariablesOf(redact.Passwords(written))) {
		if before, after, found := strings.CutLast(template, values[name]); found && values[name] != "" {
			template = before + "{" + name + "}" + after
		}
	}
	e.add(shown, template)
}

func userVariables(names []string) []string {
	return slices.DeleteFunc(names, func(name string) bool {
		return slices.Contains(plan.Variables, name) || strings.Contains(name, ":")
	})
}

// noteKey records a setting's value for plan.Job.WithKey, if its written form has {key} and no secret.
func (d *decoding) noteKey(value, written string) {
	if !template.UsesKey(written) {
		return
	}
	if d.expanded.withKey == nil {
		d.expanded.withKey = map[string]string{}
	}
	d.expanded.withKey[value] = plan.Expand(written, func(name string) string { return d.own[name] })
}

// expandValue expands the user-defined variables in a column's value.
func (d *decoding) expandValue(template string) string {
	value := plan.Expand(template, func(name string) string { return d.own[name] })
	d.expanded.add(value, template)
	return value
}

// identity completes a decoded plan with the fields that decide which exports it owns.
func (d *decoding) identity(top *section, p *plan.Plan) {
	variables := p.Parameters()
	for _, name := range d.expanded.names {
		if value, set := d.own[name]; set || d.env.Loose {
			variables[name] = value
		}
	}
	if d.env.Loose { // unset variables are not among the parameters
		for _, name := range userVariables(sqlparse.Variables(p.Where + " " + p.Select + " " + p.Source.Query)) {
			if _, set := d.own[name]; !set {
				variables[name] = ""
			}
		}
	}

	p.Identity = &runstate.JobIdentity{Variables: variables, Filter: p.FilterDigest(), Part: p.Source.Part(), GeneratedName: d.named == ""}
	for place, written := range d.written {
		d.noteKey(place, written)
	}
	p.WithKey = d.expanded.withKey
	p.NamedByFile = d.named != "" && top.values["name"] == nil

	for field, text := range p.Fields() {
		if template := d.expanded.templates[text]; template != "" {
			if p.Templates == nil {
				p.Templates = map[string]string{}
			}
			p.Templates[field] = template
		}
	}

	if owns := top.value("owns", setting.Texts, setting.Text); owns != nil {
		var err error
		p.Owns, err = decode.Strings(owns)
		if err == nil {
			err = CheckOwns(p.Owns)
		}
		if err != nil {
			top.problem("owns", "%v", err)
		}
	}
}

// CheckOwns fails unless every value is a job name or a run ID.
func CheckOwns(owns []string) error {
	for _, name := range owns {
		if _, err := runstate.ParseToken(name); err != nil {
			if err := checkName(name); err != nil {
				return err
			}
		}
	}
	return nil
}

// template returns a resolved destination with {key} and {key:FORMAT} where they were written. It returns
// "" if there is none, or a symbolic link has replaced one of those places.
func (d *decoding) template(resolved, written string) string {
	segments := strings.Split(resolved, "/")
	tail := strings.Split(path.Clean(written), "/")
	for i, text := range tail {
		if !template.UsesKey(text) {
			continue
		}

		text = plan.Expand(text, func(name string) string {
			if name == plan.VarJob {
				name, _ = d.stands("", name)
				return name
			}
			return d.own[name]
		})

		at := len(segments) - len(tail) + i
		if at < 0 || segments[at] != template.ExpandKey(text, d.env.Key) {
			return ""
		}
		segments[at] = text
	}

	if template := strings.Join(segments, "/"); template != resolved {
		return template
	}
	return ""
}
