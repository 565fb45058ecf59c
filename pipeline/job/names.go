package job

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/setting"
)

var (
	callersName = regexp.MustCompile(`^[a-z_][a-z0-9_]*$`)
	tamed       = strings.NewReplacer("*", `\*`, "?", `\?`, "[", `\[`)
)

// vars reads the names of the caller's own, which may stand in braces as {key} does.
func (d *decoding) vars(top *section) {
	d.own = map[string]string{}
	top.value("vars", setting.Named)
	s := top.section("vars")
	for _, name := range slices.Sorted(maps.Keys(s.values)) {
		v := s.text(name, "")
		switch {
		case !callersName.MatchString(name):
			s.problem(name, "invalid variable name; use lower-case letters, digits and underscores")
		case slices.Contains(plan.Variables, name) || d.many && plan.IsTableVariable(name):
			s.problem(name, "{%s} is a built-in variable; choose another name", name)
		case len(plan.VariablesOf(v)) > 0:
			s.problem(name, "invalid value %q: variables cannot contain other variables", v)
		default:
			d.own[name] = v
			if template.HasShellVariable(v) { // not quoted, since it may be a secret
				d.warn(s.at(name), "$ is not expanded in a variable's value; %s", useKey)
			} else {
				d.warnUnexpanded(s.at(name), v, template.InValue)
			}
		}
	}
}

// fill gives a path with the names in braces filled in that are known before a run begins; "" if something is wrong with one. In a
// pattern no value is a wildcard.
func (d *decoding) fill(at, written string, pattern bool) string {
	before := len(d.problems)
	filled := plan.Expand(written, func(name string) string {
		v, later := d.stands(at, name)
		if template.IsKey(name) && strings.Contains(name, "/") {
			d.problem(at, "a variable in a path cannot contain /; instead of {%s}, use one for each directory, as in {key:%%Y}/{key:%%m}/{key:%%d}", name)
		} else if strings.ContainsAny(v, `/\`) || v == "." || v == ".." {
			d.problem(at, `uses {%s}, which is %q: a variable in a path cannot contain / or \, or be . or ..`, name, v)
		}
		if !later && len(plan.VariablesOf(v)) > 0 {
			d.problem(at, "uses {%s}, which is %q: variables cannot contain other variables", name, v)
		}
		if later {
			return ""
		}
		if pattern {
			v = tamed.Replace(v)
		}
		return v
	})
	if len(d.problems) > before {
		return ""
	}
	return filled
}

// remember notes how a place is written whose path has names in braces: it is another one for every key or run.
func (d *decoding) remember(place, written string) {
	if len(plan.VariablesOf(written)) == 0 {
		return
	}
	if !scheme.MatchString(written) {
		written = d.absolute(written)
	}
	d.written[place] = written
	d.expanded.addPath(place, written)
}

// stands gives what a name in a path stands for. later says that only a run knows; the value is that of one that begins now.
func (d *decoding) stands(at, name string) (v string, later bool) {
	if _, formatted := template.KeyFormat(name); formatted {
		return d.formatKey(at, name), false
	}
	if !d.known(at, name, plan.VarKey, plan.VarJob, plan.VarRun, plan.VarDate) {
		return "", false
	}
	if d.many && plan.IsTableVariable(name) {
		if !strings.HasSuffix(at, ".to") {
			d.problem(at, "cannot use {%s}, because all tables share this directory", name)
		}
		return "", true
	}
	if v := plan.RunVariable(name, d.next); v != "" {
		return v, true
	}
	v = d.own[name]
	switch {
	case name == plan.VarKey:
		v = d.env.Key
		if v == "" && !d.env.Loose {
			d.problems = append(d.problems, Problem{Place: d.where(at), Path: at, Text: advice.Plain("uses {key}, which requires --key"), Flag: true})
		}
	case name == plan.VarJob:
		if v = d.named; v == "" {
			d.problem(at, "uses {job}, which requires --name")
		}
	}
	return v, false
}

// formatKey returns the value of {key:FORMAT}. It returns "" without a key or after a problem.
func (d *decoding) formatKey(at, name string) string {
	key, _ := d.stands(at, plan.VarKey)
	format, _ := template.KeyFormat(name)
	value := template.KeyValue(name, key)

	// Released jobs may have a format without a directive in a file's name, which only gets a warning.
	inFileName := strings.HasSuffix(at, ".file_name") || strings.HasSuffix(at, ".marker")
	lacksDirective := !strings.Contains(format, "%") && !inFileName

	switch {
	case format == "" || lacksDirective || !template.ValidFormat(format):
		d.problem(at, "unsupported strftime format in {%s}; use one such as {key:%%Y%%m%%d}", name)
		return ""
	case value == "" && key != "" && !d.env.Loose:
		d.problem(at, "{%s} requires a key such as 2026-11-30 or 2026-11-30T06, got %q; for other keys, use {key}", name, key)
	}
	return value
}

// known refuses a name in braces that stands for nothing. names are those that can be there beside the caller's own.
func (d *decoding) known(at, name string, names ...string) bool {
	if names = append(slices.Clip(names), slices.Sorted(maps.Keys(d.own))...); d.many {
		names = append(names, plan.VarSchema, plan.VarTable)
	}
	form, date := plan.DateFormat(name)
	switch {
	case date && plan.ValidDateFormat(form), slices.Contains(names, name), d.env.Loose:
		return true
	case plan.IsTableVariable(name):
		d.problem(at, "unknown variable {%s}; define it with --var, or export many tables with --from-tables", name)
	case template.IsKey(name):
		return d.formatKey(at, name) != ""
	case date:
		d.problem(at, "unsupported strftime directive in {%s}; use a format such as {date:%%Y%%m%%d}", name)
	default:
		d.problem(at, "unknown variable {%s}; available variables: {%s}", name, strings.Join(names, "}, {"))
	}
	return false
}
