// Package typemap matches a source's columns with the keys of source.type_map, and spells the flags that
// change a column's declaration. Package schema turns each match into a declaration in plan.Plan.Types,
// so the rest of a run treats a mapped column like one that --type has declared.
package typemap

import (
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
)

// The keys of the numbers that a database exports as text.
const (
	Numeric = "numeric" // without a precision, or with a higher one than a decimal can have
	Money   = "money"
)

// Type is what a database knows about a column's type, besides the type in which it is exported. That of
// an array describes its elements. The zero value suits a column of a file.
type Type struct {
	// Names are the database's names for the type, from the most specific.
	Names []string
	// OnlyOwnNames means that the database uses the name of the exported type for another type.
	OnlyOwnNames bool
	// Number is Numeric or Money if the values are numbers that are exported as text, and otherwise "".
	Number string
	// Computed means that a query calculates the values, so that they are not stored anywhere.
	Computed bool
}

// Described is a source whose columns have types in a database.
type Described interface {
	// SourceTypes returns them by column name. It is called after Infer, and makes no request.
	SourceTypes() map[string]Type
}

// Names lists a source's type names. Each element has the names of one type.
type Names = [][]string

// Aliases returns the element of names that has the given name, or nil.
func Aliases(names Names, name string) []string {
	if at := slices.IndexFunc(names, func(aliases []string) bool { return slices.Contains(aliases, name) }); at >= 0 {
		return names[at]
	}
	return nil
}

// Decimal returns the Type of a database's numeric type, whose parameters are like "(10,2)" or "". The
// names without parameters stand only for the numbers that are exported as text.
func Decimal(parameters string, asText bool) (t Type) {
	if parameters != "" {
		t.Names = []string{"decimal" + parameters, Numeric + parameters}
	}
	if asText {
		t.Names = append(t.Names, "decimal", Numeric)
		t.Number = Numeric
	}
	t.OnlyOwnNames = !asText
	return t
}

// Key returns the most specific key of a type map that matches a column, or "". exported is the type
// that the column has without the map.
func (t Type) Key(typeMap map[string]string, exported columnar.Type) string {
	keys := t.Names
	if element := Element(exported); !t.OnlyOwnNames && !element.Kind.Nested() {
		keys = append(slices.Clip(keys), element.String(), element.Kind.String())
	}

	for _, key := range keys {
		if typeMap[key] != "" {
			return key
		}
	}
	return ""
}

// Element returns the type of a list's innermost elements, and any other type unchanged.
func Element(t columnar.Type) columnar.Type {
	for isList(t) {
		t = t.Fields[0].Type
	}
	return t
}

// WithElement returns t with another type in place of Element(t).
func WithElement(t, element columnar.Type) columnar.Type {
	if !isList(t) {
		return element
	}
	return columnar.ListOf(WithElement(t.Fields[0].Type, element))
}

func isList(t columnar.Type) bool { return t.Kind == columnar.List && !t.Map && len(t.Fields) == 1 }

var spaceInParameters = strings.NewReplacer(" (", "(", "( ", "(", " )", ")", " ,", ",", ", ", ",")

// Normalize returns a type's name in lower case, without needless spaces.
func Normalize(name string) string {
	return spaceInParameters.Replace(strings.Join(strings.Fields(strings.ToLower(name)), " "))
}
