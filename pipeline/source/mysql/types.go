package mysql

import (
	"cmp"
	"database/sql/driver"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// column is the connector's part of a sqldb.Field.
type column struct {
	index, scale int // the position in the result; the fractional digits, at most 6

	// bits marks the type BIT. MariaDB sends BIT columns as bytes but BIT expressions as digits, so
	// both need a cast.
	bits bool

	native columnar.Native // the MySQL type, as far as the result describes it
}

// kinds maps the driver's type names. All other types are strings.
var kinds = map[string]columnar.Kind{
	"TINYINT": columnar.Int8, "UNSIGNED TINYINT": columnar.Uint8,
	"SMALLINT": columnar.Int16, "UNSIGNED SMALLINT": columnar.Uint16,
	"MEDIUMINT": columnar.Int32, "UNSIGNED MEDIUMINT": columnar.Uint32,
	"INT": columnar.Int32, "UNSIGNED INT": columnar.Uint32,
	"BIGINT": columnar.Int64, "UNSIGNED BIGINT": columnar.Uint64, "BIT": columnar.Uint64,
	"FLOAT": columnar.Float32, "DOUBLE": columnar.Float64,
	"YEAR": columnar.Int16, "DATE": columnar.Date, "TIME": columnar.Time,
	"DATETIME": columnar.Timestamp, "TIMESTAMP": columnar.TimestampTZ, "JSON": columnar.JSON,
	"BINARY": columnar.Binary, "VARBINARY": columnar.Binary, "GEOMETRY": columnar.Binary, "VECTOR": columnar.Binary,
	"TINYBLOB": columnar.Binary, "BLOB": columnar.Binary, "MEDIUMBLOB": columnar.Binary, "LONGBLOB": columnar.Binary,
}

// describe returns a field for each column of a result, with its exported type and its decoder.
func describe(result *sqldb.Result) (fields []sqldb.Field) {
	for i, name := range result.Columns() {
		typeName := result.TypeName(i)
		precision, scale, _ := result.Rows.(driver.RowsColumnTypePrecisionScale).ColumnTypePrecisionScale(i)
		t := columnar.Type{Kind: cmp.Or(kinds[typeName], columnar.String)}
		if typeName == "DECIMAL" && precision <= columnar.MaxPrecision {
			t = columnar.Type{Kind: columnar.Decimal, Precision: int(max(precision, scale, 1)), Scale: int(scale)}
		}

		own := column{
			index:  i,
			scale:  int(min(scale, 6)),
			bits:   typeName == "BIT",
			native: resultType(typeName, precision, scale),
		}
		f := sqldb.Field{Name: name, Type: t, Decode: decoderOf(t), Own: own}
		f.Source = resultSourceType(typeName, precision, scale, t)
		if t.Kind == columnar.TimestampTZ { // the text is in UTC, and has no offset
			f.Decode = sqldb.DecodeText(columnar.Type{Kind: columnar.Timestamp})
		}

		// Some declared types are decoded directly, without a cast: an integer as a boolean, any
		// value as a string, and strings or JSON as binary.
		f.As = func(want columnar.Column) sqldb.Field {
			as := f
			k := want.Type.Kind
			isInteger := columnar.Int8 <= t.Kind && t.Kind <= columnar.Uint64
			switch {
			case k == columnar.Bool && isInteger:
				as.Type, as.Decode = want.Type, decodeBool
			case k == columnar.String, k == columnar.Binary && t.Kind.Spans():
				as.Type, as.Decode = want.Type, sqldb.DecodeText(want.Type)
			}
			return as
		}

		fields = append(fields, f)
	}
	return fields
}

// decodeBool decodes the text of an integer as a boolean. It accepts only 0 and 1.
func decodeBool(v *columnar.Vector, cell []byte, _ uint32) *sqldb.BadValue {
	if len(cell) != 1 || cell[0] > '1' {
		return sqldb.Unfit(string(cell), "is not 0 or 1")
	}
	v.Bool = append(v.Bool, cell[0] == '1')
	v.Valid = append(v.Valid, 1)
	return nil
}
