package mysql

import (
	"cmp"
	"fmt"

	"github.com/clinkctl/clinkctl/columnar"
)

// integerBits has the width of each integer type. It gives 0 for other types.
var integerBits = map[string]int{"tinyint": 8, "smallint": 16, "mediumint": 24, "int": 32, "bigint": 64, "year": 16}

// kinds has the columnar kind of each SQL type that is neither in integerBits nor sent as a string.
var kinds = map[string]columnar.Kind{
	"bit": columnar.Uint64, "float": columnar.Float32, "double": columnar.Float64, "decimal": columnar.Decimal,
	"date": columnar.Date, "time": columnar.Time, "datetime": columnar.Timestamp, "timestamp": columnar.Timestamp,
	"json": columnar.JSON, "uuid": columnar.UUID, "binary": columnar.Binary, "varbinary": columnar.Binary,
	"tinyblob": columnar.Binary, "blob": columnar.Binary, "mediumblob": columnar.Binary, "longblob": columnar.Binary,
}

// sqlTypes has the SQL type of a new column, by the kind of its source.
var sqlTypes = map[columnar.Kind]string{
	columnar.Bool: "boolean", columnar.Int8: "tinyint", columnar.Int16: "smallint", columnar.Int32: "int", columnar.Int64: "bigint",
	columnar.Uint8: "tinyint unsigned", columnar.Uint16: "smallint unsigned", columnar.Uint32: "int unsigned", columnar.Uint64: "bigint unsigned",
	columnar.Float32: "float", columnar.Float64: "double", columnar.Date: "date", columnar.Time: "time(6)",
	columnar.Timestamp: "datetime(6)", columnar.TimestampTZ: "datetime(6)", // TIMESTAMP ends in 2038
	columnar.String: "longtext", columnar.Binary: "longblob", columnar.UUID: "char(36)",
}

// sqlType returns the type of a new column outside the key. Lists and structs become JSON.
func sqlType(t columnar.Type) string {
	if t.Kind == columnar.Decimal {
		return fmt.Sprintf("decimal(%d,%d)", t.Precision, t.Scale)
	}
	return cmp.Or(sqlTypes[t.Kind.Micros()], "json")
}

// The collations under which only identical strings are equal.
const (
	exactMySQL   = "utf8mb4_0900_bin"
	exactMariaDB = "utf8mb4_nopad_bin"
)

// The size of an index entry, which all columns of a key share.
const (
	maxKeyBytes      = 3072
	maxKeyCharacters = maxKeyBytes / 4 // in utf8mb4
)

// keyType returns the type of a new key column, given the number of columns in the key. A string
// gets an equal share of the index entry, and a collation that keeps different strings apart.
func (s *store) keyType(t columnar.Type, columns int) string {
	switch {
	case t.Kind == columnar.Binary:
		return fmt.Sprintf("varbinary(%d)", maxKeyBytes/columns)
	case !t.Kind.Spans() && !t.Kind.Nested(): // the values have a fixed size
		return sqlType(t)
	}
	return fmt.Sprintf("varchar(%d) COLLATE %s", maxKeyCharacters/columns, s.exactCollation())
}

// exactCollation returns this server's collation under which only identical strings are equal.
func (s *store) exactCollation() string {
	if s.mariaDB {
		return exactMariaDB
	}
	return exactMySQL
}

// exact reports whether the server treats two values of the column as equal only if their encodings
// are identical. That is false, for example, if the collation equates "a" and "A".
func (c *column) exact() bool {
	if c.kind == columnar.String {
		return c.base == "varchar" && (c.collation == exactMySQL || c.collation == exactMariaDB)
	}
	return c.kind != columnar.JSON
}

// sourceType returns the type in which a text source, such as CSV, is parsed for the column. That
// is the column's own type, unless it would reject valid input, such as "true" for a TINYINT. The
// type that was inferred from the text then stays.
func (c *column) sourceType(inferred columnar.Type) columnar.Type {
	switch c.kind {
	case columnar.Decimal:
		if c.precision > columnar.MaxPrecision {
			return inferred
		}
		return columnar.Type{Kind: c.kind, Precision: c.precision, Scale: c.scale}
	case columnar.Int64, columnar.Uint64:
		if inferred.Kind == columnar.Bool {
			return inferred
		}
	case columnar.Time, columnar.Timestamp, columnar.Binary: // they have several spellings
		return inferred
	}
	return columnar.Type{Kind: c.kind}
}

// StoresAsJSON implements features.JSONTables. Every nested type is stored as JSON.
func (tables) StoresAsJSON(columnar.Type) bool { return true }
