package widen

import (
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
)

// Nested has the rules by which the structs in a type grow.
type Nested struct {
	// Add returns the type of a new field, or false to leave it out. If nil, it keeps its type.
	Add func(columnar.Type) (columnar.Type, bool)
	// Widen returns a wider type for an existing value, or false to keep its own. It may be nil.
	Widen func(own, other columnar.Type) (columnar.Type, bool)
}

// Merge returns own with the fields that only other has, at any depth, and their paths below name.
// They are nullable and come last. A name that differs from an existing one only in case is not
// added, because most readers could not tell the two apart.
func (n Nested) Merge(name string, own, other columnar.Type) (_ columnar.Type, added []string) {
	if own.Kind != other.Kind || !own.Kind.Nested() || own.Map != other.Map {
		if n.Widen != nil {
			if t, ok := n.Widen(own, other); ok {
				return t, nil
			}
		}
		return own, nil
	}
	own.Fields = slices.Clone(own.Fields)
	numbers := columnar.Numbers(own.Fields)
	for _, f := range other.Fields {
		path := name + "." + f.Name
		at, exists := numbers[f.Name]
		if own.Kind == columnar.List {
			path = name
			at = 0
			exists = true
		}
		if exists {
			t, below := n.Merge(path, own.Fields[at].Type, f.Type)
			own.Fields[at].Type = t
			added = append(added, below...)
			continue
		}
		isNew := !slices.ContainsFunc(own.Fields, func(c columnar.Column) bool { return strings.EqualFold(c.Name, f.Name) })
		if isNew && n.Add != nil {
			f.Type, isNew = n.Add(f.Type)
		}
		if isNew {
			own.Fields = append(own.Fields, columnar.Column{Name: f.Name, Type: f.Type})
			added = append(added, path)
		}
	}
	return own, added
}
