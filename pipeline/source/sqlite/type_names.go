package sqlite

import (
	"cmp"
	"strings"

	"github.com/clinkctl/clinkctl/pipeline/sources/typemap"
)

// typeNames is source.Connector.TypeNames. SQLite accepts any name for a type, so these are the usual ones.
var typeNames = typemap.Names{
	{"integer", "int"}, {"tinyint"}, {"smallint"}, {"bigint"}, {"boolean", "bool"},
	{"real"}, {"float"}, {"double", "double precision"}, {"decimal", typemap.Numeric}, {"money"},
	{"date"}, {"time"}, {"datetime"}, {"timestamp"},
	{"text"}, {"char"}, {"varchar"}, {"nvarchar"}, {"clob"}, {"blob"}, {"json"}, {"uuid"},

	// The other types in which columns are exported.
	{"int64"}, {"float64"}, {"timestamptz"}, {"string"}, {"binary"},
}

// sourceType describes a column's declared type for source.type_map.
func sourceType(declared string) typemap.Type {
	if m := decimalType.FindStringSubmatch(declared); m != nil {
		return typemap.Decimal("("+m[1]+","+cmp.Or(m[2], "0")+")", false)
	}

	base, _, _ := strings.Cut(typemap.Normalize(declared), "(")
	return typemap.Type{Names: typemap.Aliases(typeNames, base)}
}
