package advice

import "slices"

// A decoder or a sink may know which type would fit a value, but not what the job calls its column. So its
// advice carries declarations, such as "binary" or "date format=%d.%m.%Y", and the job turns them into flags.

// DeclareAs returns the advice to declare the column as a type.
func DeclareAs(typeName string) Text {
	return Textf("declare the column as %s", typeName).Declaring(typeName)
}

// Declaring returns the text with the declarations that it suggests. A text that quotes it has them too.
func (t Text) Declaring(declarations ...string) Text {
	t.declarations = slices.Concat(t.declarations, declarations)
	return t
}

// Declarations returns what the text suggests to declare, as alternatives.
func (t Text) Declarations() []string { return t.declarations }
