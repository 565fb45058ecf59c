package plan

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ncruces/go-strftime"

	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/runstate"
)

// Template variables for paths and column values. Key, job and user-defined variables are expanded
// when the job is loaded; run and date once the run has an ID.
const (
	VarKey  = "key" // {key:FORMAT} formats the date in the key with strftime(3)
	VarJob  = "job"
	VarRun  = "run"  // the run ID
	VarDate = "date" // UTC start time: {date} is 2026-11-30, {date:FORMAT} uses strftime(3)
)

// Per-row template variables, available only in column values.
const (
	VarFile = "file" // base name of the file
	VarPath = "path" // full path of the file
	VarRow  = "row"  // number of the row in its file, from 1
)

// Variables lists the built-in template variables.
var Variables = []string{VarKey, VarJob, VarRun, VarDate, VarFile, VarPath, VarRow}

// VariablesOf returns the variables in a template, in order and with arguments: "key", "date:%Y".
func VariablesOf(text string) []string { return template.Names(text) }

// Expand replaces each {name} in text. Variables without a value are left as they are.
func Expand(text string, of func(name string) string) string { return template.Expand(text, of) }

// ExpandRun expands only the variables that derive from the run ID.
func ExpandRun(text string, run runstate.Token) string {
	return Expand(text, func(name string) string { return RunVariable(name, run) })
}

// RunVariable returns the value of a variable that derives from the run ID, or "".
func RunVariable(name string, run runstate.Token) string {
	if name == VarRun {
		return string(run)
	}
	if form, ok := DateFormat(name); ok {
		return strftime.Format(form, run.Began())
	}
	return ""
}

// DateFormat returns the strftime format of {date} or {date:FORMAT}.
func DateFormat(name string) (form string, ok bool) {
	name, form, _ = strings.Cut(name, ":")
	return cmp.Or(form, "%Y-%m-%d"), name == VarDate
}

// ValidDateFormat reports whether strftime supports every directive in a format.
func ValidDateFormat(form string) bool { return template.ValidFormat(form) }

// NextRun returns a placeholder ID for a run that would start now.
func NextRun(now time.Time) runstate.Token {
	token, _ := runstate.NewToken(now.Truncate(time.Second), bytes.NewReader(make([]byte, 8))) // cannot fail
	return token
}

// Of returns a copy of p with its paths expanded for a run. Column values are expanded later.
func (p Plan) Of(run runstate.Token) Plan {
	p.Source.Path = ExpandRun(p.Source.Path, run)
	p.Source.MorePaths = slices.Clone(p.Source.MorePaths)
	for i, path := range p.Source.MorePaths {
		p.Source.MorePaths[i] = ExpandRun(path, run)
	}
	p.Sinks = slices.Clone(p.Sinks)
	for i := range p.Sinks {
		if s, to := &p.Sinks[i], ExpandRun(p.Sinks[i].To, run); to != s.To {
			s.Template, s.To = cmp.Or(s.Template, s.To), to
		}
		p.Sinks[i].Naming = namingOf(p.Sinks[i].Naming, run)
		if m := p.Sinks[i].ManifestTo; m != nil {
			at := *m
			at.To = ExpandRun(at.To, run)
			p.Sinks[i].ManifestTo = &at
		}
	}
	return p
}

// ForKey returns a copy of p with the destinations that it has under another key.
func (p Plan) ForKey(key string) Plan {
	p.Sinks = slices.Clone(p.Sinks)
	for i, s := range p.Sinks {
		if to, ok := template.ExpandKeyInPath(s.Template, key); ok && s.Template != "" {
			p.Sinks[i].To = to
		}
	}
	return p
}

// RunVars returns the template variables that columns, queries and commands can use in a run.
func (p Plan) RunVars(key string, run runstate.Token) map[string]string {
	vars := map[string]string{VarKey: key, VarJob: p.Name}
	maps.Copy(vars, p.Source.Params)
	names := append(VariablesOf(p.Source.Query+p.Where+p.Select), VarRun, VarDate)
	for _, c := range p.Columns {
		names = append(names, VariablesOf(c.Value)...)
	}
	for _, name := range names {
		if v := cmp.Or(template.KeyValue(name, key), RunVariable(name, run)); v != "" {
			vars[name] = v
		}
	}
	return vars
}

// Reaches reports whether a run's destination is an expansion of one of the plan's. User-defined
// variables match any path segment, provided that the run has the plan's source; values holds what
// they matched.
func (p *Plan) Reaches(to string, b *runstate.Begun) (values []string, ok bool) {
	for _, s := range p.Sinks {
		filled := Expand(s.To, func(name string) string {
			return cmp.Or(template.KeyValue(name, b.Key), RunVariable(name, b.Export()))
		})
		if filled == to {
			return nil, true
		}
		if b.Origin != p.Origin {
			continue
		}
		if values, ok := template.Match(filled, to, "[^/]+"); ok {
			return values, true
		}
	}
	return nil, false
}
