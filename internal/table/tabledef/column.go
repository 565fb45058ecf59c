// Package tabledef describes the parts of a source table that decide how it answers queries, but
// that its rows do not carry: special types, collations and indexes.
package tabledef

import "encoding/json"

// Kind is a class of types that a destination gets only with keep_definitions.
type Kind string

// The kinds. Any other type has the zero Kind.
const (
	Enum      Kind = "enum"
	JSON      Kind = "json" // PostgreSQL's, as opposed to jsonb
	Extension Kind = "extension"
	Composite Kind = "composite" // or a user-defined range; it is never kept
)

// Name is the unquoted name of a type or collation.
type Name struct {
	Schema string `json:"schema,omitempty"`
	Name   string `json:"name"`
}

func (n Name) String() string { return n.Schema + "." + n.Name }

// Type is a type that has a Kind, or an array of one.
type Type struct {
	Name
	Modifier string `json:"modifier,omitempty"` // such as "(Point,4326)"
	Array    bool   `json:"array,omitempty"`
}

// Column is what a column has in place of the mapped type and the default collation. It is journaled.
type Column struct {
	Type      Type `json:"type,omitzero"`
	Collation Name `json:"collation,omitzero"`
}

// Source is a source's column, with what another database needs to have one like it. PostgreSQL's
// connectors write and read it as JSON in SQL, so a field can be in use although no Go code names it.
type Source struct {
	Column
	Kind        Kind     `json:"kind,omitempty"`
	TableSchema string   `json:"table_schema,omitempty"`
	Labels      []string `json:"labels,omitempty"`    // of a PostgreSQL enum, in order
	Extension   string   `json:"extension,omitempty"` // that provides the type

	Nondeterministic bool   `json:"nondeterministic,omitempty"` // different strings can be equal
	ICULocale        string `json:"icu_locale,omitempty"`       // if that is enough to create the collation
	DatabaseLocale   string `json:"database_locale,omitempty"`  // if it is text without a Collation
}

// Encode returns the value for columnar.Native.Definition. It is never "".
func Encode[T Column | Source](column T) string {
	text, _ := json.Marshal(column) // these types cannot fail
	return string(text)
}

// Decode reads a columnar.Native.Definition. It returns zero for "".
func Decode[T Column | Source](text string) (column T) {
	_ = json.Unmarshal([]byte(text), &column) // Encode or the server has written it
	return column
}
