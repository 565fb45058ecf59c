package mysql

import (
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/pipeline/sources/typemap"
)

// typeNames is source.Connector.TypeNames.
var typeNames = typemap.Names{
	{"tinyint(1)", "boolean", "bool"},
	{"tinyint"}, {"smallint"}, {"mediumint"}, {"int", "integer"}, {"bigint"}, {"bit"}, {"year"},
	{"tinyint unsigned"}, {"smallint unsigned"}, {"mediumint unsigned"}, {"int unsigned", "integer unsigned"}, {"bigint unsigned"},
	{"float", "float32"}, {"double", "double precision", "real", "float64"}, {"decimal", typemap.Numeric},
	{"date"}, {"time"}, {"datetime"}, {"timestamp", "timestamptz"},
	{"char"}, {"varchar"}, {"tinytext"}, {"text"}, {"mediumtext"}, {"longtext"}, {"enum"}, {"set"}, {"json"},
	{"varbinary"}, {"tinyblob"}, {"blob"}, {"mediumblob"}, {"longblob"}, {"uuid"}, {"inet4"}, {"inet6"},

	// The other types in which columns are exported.
	{"int8"}, {"int16"}, {"int32"}, {"int64"}, {"uint8"}, {"uint16"}, {"uint32"}, {"uint64"}, {"string"}, {"binary"},
}

// resultSourceType describes a result's column for source.type_map. typeName is the driver's.
func resultSourceType(typeName string, precision, scale int64, exported columnar.Type) typemap.Type {
	if typeName == "DECIMAL" {
		return typemap.Decimal(fmt.Sprintf("(%d,%d)", precision, scale), exported.Kind == columnar.String)
	}

	base, unsigned := strings.CutPrefix(strings.ToLower(typeName), "unsigned ")
	return typemap.Type{Names: namesOf(base, unsigned), OnlyOwnNames: exported.Kind == columnar.Timestamp}
}

// namesOf returns the names of a type, from the most specific.
func namesOf(base string, unsigned bool) []string {
	names := typemap.Aliases(typeNames, base)
	if unsigned {
		return slices.Concat(typemap.Aliases(typeNames, base+" unsigned"), names)
	}
	return names
}

// nameDeclaredTypes gives a table's fields the names of their declared types. A result does not show
// those in full: it has tinyint(1) as a TINYINT, and MariaDB's uuid as a CHAR.
func (db *database) nameDeclaredTypes(fields []sqldb.Field) {
	for i := range fields {
		t := &fields[i].Source
		shown, exists := db.shownAs(fields[i].Name)
		base, _, _ := strings.Cut(strings.ReplaceAll(shown.Type, "(", " "), " ")
		if !exists || base == "decimal" {
			continue
		}

		t.Names = namesOf(base, strings.Contains(shown.Type, " unsigned"))
		if strings.HasPrefix(shown.Type, "tinyint(1)") {
			t.Names = slices.Concat(namesOf("tinyint(1)", false), t.Names)
		}
	}
}
