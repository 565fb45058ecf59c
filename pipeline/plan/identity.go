package plan

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Fields returns the settings in which variables are expanded, by names that are stable across runs.
func (p Plan) Fields() map[string]string {
	fields := map[string]string{}
	add := func(prefix string, s Source, columns []runstate.Column) {
		for i, path := range s.Paths() {
			fields[fmt.Sprintf("%s.path.%d", prefix, i)] = path
		}
		fields[prefix+".table"] = s.Table
		for _, c := range columns {
			fields[prefix+".columns."+c.Name] = c.Value
		}
	}
	add("source", p.Source, slices.Concat(p.Selected, p.Columns))
	for _, in := range p.Inputs {
		add("inputs."+in.Name, in.Source, in.Columns)
	}
	for i, s := range p.Sinks {
		fields[fmt.Sprintf("sinks.%d.to", i)] = s.To
	}
	maps.DeleteFunc(fields, func(_, text string) bool { return text == "" })
	return fields
}

// Parameters returns the user-defined variables that queries, filters and commands receive. Their
// values are hidden, because they may be secrets.
func (p Plan) Parameters() map[string]string {
	all := map[string]string{}
	maps.Copy(all, p.Source.Params)
	for _, in := range p.Inputs {
		maps.Copy(all, in.Source.Params)
	}
	for name, value := range all {
		all[name] = HideValue(value)
	}
	return all
}

// HideValue returns a digest of a variable's value that is short enough to reveal little about a
// secret. It returns a digest, or an empty value, unchanged.
func HideValue(value string) string {
	if value == "" || strings.HasPrefix(value, "sha256:") && len(value) == len("sha256:")+8 {
		return value
	}
	sum := sha256.Sum256([]byte(value))
	return fmt.Sprintf("sha256:%x", sum[:4])
}

// FilterDigest identifies the where condition, without the values of its variables.
func (p Plan) FilterDigest() string {
	if p.filter() == "" {
		return ""
	}
	return runstate.DigestOf([]byte(p.filter()))
}

// Root returns the directory that holds the sink's exports of every key and run: the destination
// itself, or its part before the first {key}, {date} or {run}.
func (s Sink) Root() stage.Place {
	at := s.Place()
	at.File, at.Ours = "", false
	if prefix, found := template.Prefix(cmp.Or(s.Template, s.To)); found && s.Records == nil {
		if root := cmp.Or(prefix[:max(strings.LastIndexByte(prefix, '/'), 0)], "/"); root != at.To {
			at.To, at.Set = root, false
		}
	}
	return at
}

// withoutOwnership returns p without the fields that only relate it to other exports.
func (p Plan) withoutOwnership() Plan {
	p.Identity = nil
	p.Templates = nil
	p.Owns = nil
	p.History = nil
	p.Source.Reached = ""
	p.Rerun = nil
	p.Given = nil
	p.Request = nil
	p.Source.RowSecurity = ""
	p.Source.AcceptRowSecurity = false
	p.Source.Repeatable = false
	p.Source.Access = nil
	p.Sinks = slices.Clone(p.Sinks)
	for i := range p.Sinks {
		p.Sinks[i].Template = ""
	}
	return p
}
