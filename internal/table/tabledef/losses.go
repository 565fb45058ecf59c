package tabledef

// Losses has the columns or tables that can answer a query differently than their source. A key
// says what they lack.
type Losses map[string][]string

// The keys of Losses that connectors share.
const (
	LostCollation   = "collation"
	LostInheritance = "the rows of inheriting tables"
)

// Add records that a column or table lacks something. why may be "".
func (l Losses) Add(name, what, why string) {
	if why != "" {
		what += " (" + why + ")"
	}
	l[what] = append(l[what], name)
}

// LostType returns the key of Losses for a column that does not keep its Kind.
func (s Source) LostType() string {
	switch s.Kind {
	case Enum:
		return "enum order"
	case JSON:
		return "json as written"
	}
	return "type " + s.Type.Name.Name
}
