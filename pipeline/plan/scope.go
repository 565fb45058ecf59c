package plan

import (
	"maps"
	"path"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/table/scope"
)

// Scoped reports whether the sink is a table that has replace_where.
func (s Sink) Scoped() bool { return s.Records != nil && s.Records.Scope != "" }

// ReplacesAll reports whether a commit removes every existing row of the sink's table.
func (s Sink) ReplacesAll() bool { return s.Records != nil && s.Records.Replaces && !s.Scoped() }

// ReplaceWhere returns the rows that a replace is limited to. It is empty unless the sink is scoped.
func (s Sink) ReplaceWhere() scope.Scope {
	if !s.Scoped() {
		return nil
	}
	parsed, _ := scope.Parse(s.Records.Scope) // Scope.String wrote it
	return parsed
}

// OnlyScopedTables reports whether every table or topic of the plan, if it has any, is scoped.
func (p Plan) OnlyScopedTables() bool {
	return !slices.ContainsFunc(p.Sinks, func(s Sink) bool { return s.Records != nil && !s.Scoped() })
}

// BindScope returns the conditions that every exported row must meet: those of all sinks. A plan
// without columns has no rows to check.
func (p Plan) BindScope() ([]scope.Bound, error) {
	var conditions scope.Scope
	for _, s := range slices.Concat(p.Sinks, p.OtherSinks) {
		conditions = append(conditions, s.ReplaceWhere()...)
	}
	if len(conditions) == 0 {
		return nil, nil
	}
	schema, err := p.Schema()
	if err != nil || len(schema.Columns) == 0 {
		return nil, err
	}
	bound, err := conditions.Bind(schema.Columns)
	if err != nil {
		return nil, advice.Errorf("%s is invalid: %w", advice.Key("replace_where"), err)
	}
	return bound, nil
}

// ScopeVariables returns the uses of {file} and {path} in the sink's replace_where.
func (s Sink) ScopeVariables() (names []string) {
	for _, c := range s.ReplaceWhere() {
		names = append(names, VariablesOf(c.Value)...)
	}
	return slices.DeleteFunc(names, func(name string) bool { return name != VarFile && name != VarPath })
}

// ReplacesByPath reports whether every sink tells the rows of files apart by their full paths.
func (p Plan) ReplacesByPath() bool {
	return !slices.ContainsFunc(p.RowSinks(), func(s Sink) bool { return !slices.Contains(s.ScopeVariables(), VarPath) })
}

// ReplacingFile returns the plan of the run that replaces the rows of one file. It has the digests of p.
func (p Plan) ReplacingFile(name string) Plan {
	values := map[string]string{VarFile: path.Base(name), VarPath: name}
	p.Sinks = slices.Clone(p.Sinks)
	p.Resolved.Shapes = map[string]map[string]any{}

	for i, s := range p.Sinks {
		conditions := s.ReplaceWhere()
		if len(conditions) == 0 {
			continue
		}
		for j, c := range conditions {
			conditions[j].Value = Expand(c.Value, func(name string) string { return values[name] })
		}

		p.Resolved.Shapes[s.To] = s.Shape
		s.Shape = maps.Clone(s.Shape)
		s.Shape["replace_where"] = conditions.String()
		s.Records = new(*s.Records)
		s.Records.Scope = conditions.String()
		p.Sinks[i] = s
	}
	return p
}
