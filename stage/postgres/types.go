package postgres

import (
	"cmp"
	"fmt"
	"regexp"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
)

// sqlTypes has the type that a new column gets for each kind of value.
var sqlTypes = map[columnar.Kind]string{
	columnar.Bool: "boolean", columnar.Int8: "smallint", columnar.Int16: "smallint", columnar.Int32: "integer", columnar.Int64: "bigint",
	columnar.Uint8: "smallint", columnar.Uint16: "integer", columnar.Uint32: "bigint", columnar.Uint64: "numeric(20)",
	columnar.Float32: "real", columnar.Float64: "double precision", columnar.Decimal: "numeric",
	columnar.Date: "date", columnar.Time: "time", columnar.Timestamp: "timestamp", columnar.TimestampTZ: "timestamptz",
	columnar.String: "text", columnar.Binary: "bytea", columnar.UUID: "uuid",
	columnar.JSON: "jsonb", columnar.List: "jsonb", columnar.Struct: "jsonb",
}

// sqlType returns the SQL type for values of type t. A list of scalars becomes an array, and other
// nested types become jsonb.
func sqlType(t columnar.Type) string {
	switch {
	case t.Kind == columnar.Decimal:
		return fmt.Sprintf("numeric(%d,%d)", t.Precision, t.Scale)
	case t.Kind == columnar.List && !t.Fields[0].Type.Kind.Nested():
		return sqlType(t.Fields[0].Type) + "[]"
	}
	return sqlTypes[t.Kind.Micros()]
}

// StoresAsJSON implements features.JSONTables. It reports whether a new column of type t is jsonb.
func (tables) StoresAsJSON(t columnar.Type) bool { return sqlType(t) == "jsonb" }

// createdType returns the type that a new table has for a source column. A column from PostgreSQL
// keeps its built-in type.
func createdType(c columnar.Column) string { return cmp.Or(nativeType(c.Native), sqlType(c.Type)) }

// typeName matches what format_type writes for a built-in type.
var typeName = regexp.MustCompile(`^("char"|"bit"|[a-z][a-z0-9_ ]*)(\(\d+(,-?\d+)?\)[a-z ]*)?(\[\])*$`)

// nativeType returns a source column's own type if that is a built-in type of PostgreSQL, and ""
// otherwise.
func nativeType(n columnar.Native) string {
	if n.Server != backendName || !typeName.MatchString(n.Type) {
		return ""
	}
	return n.Type
}

// kinds maps the types that this package can encode in binary, by their names in pg_type, to their
// columnar kinds. Any other type gives 0: only the server can parse it.
var kinds = map[string]columnar.Kind{
	"bool": columnar.Bool, "int2": columnar.Int16, "int4": columnar.Int32, "int8": columnar.Int64,
	"float4": columnar.Float32, "float8": columnar.Float64, "numeric": columnar.Decimal,
	"date": columnar.Date, "time": columnar.Time, "timestamp": columnar.Timestamp, "timestamptz": columnar.TimestampTZ,
	"text": columnar.String, "varchar": columnar.String, "bpchar": columnar.String, "bytea": columnar.Binary,
	"uuid": columnar.UUID, "json": columnar.JSON, "jsonb": columnar.JSON,
}

// sourceType returns the type in which a text source is parsed for the column. That is the
// column's own type, except that the inferred type is kept for:
//
//   - an array, a bytea, or a type that is not in kinds;
//   - a numeric that declares no precision, or whose precision or scale columnar cannot represent;
//   - a boolean, time or timestamp, which has spellings that only the server knows. If no type was
//     inferred, these get the column's type.
func (c column) sourceType(inferred columnar.Type) columnar.Type {
	if c.array {
		return inferred
	}

	switch kind := kinds[c.base]; kind {
	case 0, columnar.Binary:
		return inferred
	case columnar.Bool, columnar.Time, columnar.Timestamp, columnar.TimestampTZ:
		inferred.Kind = cmp.Or(inferred.Kind, kind)
		return inferred
	case columnar.Decimal:
		precision, scale := dbconn.NumericModifier(c.modifier)
		if scale >= 0 && scale <= precision && precision <= columnar.MaxPrecision {
			return columnar.Type{Kind: kind, Precision: precision, Scale: scale}
		}
		return inferred
	default:
		return columnar.Type{Kind: kind}
	}
}
