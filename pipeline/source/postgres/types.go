package postgres

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// wire says how a field is requested from the server. It is the Own value of this package's fields.
type wire struct {
	format   int16  // textFormat or binaryFormat
	cast     string // appended to the column in the select list
	modifier int32  // the type modifier, or -1
	oid      uint32 // the OID of the type, or of an array's element type
	array    bool

	described pgconn.FieldDescription // the server's description; set only in the fields that fieldsOf returns
}

const (
	textFormat   = 0
	binaryFormat = 1
	moneyOID     = 790
	numericOID   = 1700
)

// scalars lists, by OID, the types that are decoded from the binary format.
var scalars = map[uint32]struct {
	name   string
	kind   columnar.Kind
	decode sqldb.DecodeFunc
}{
	16:   {"bool", columnar.Bool, decodeBool},
	17:   {"bytea", columnar.Binary, sqldb.DecodeBytes},
	20:   {"int8", columnar.Int64, decodeInt64},
	21:   {"int2", columnar.Int16, decodeInt16},
	23:   {"int4", columnar.Int32, decodeInt32},
	25:   {"text", columnar.String, sqldb.DecodeBytes},
	26:   {"oid", columnar.Uint32, decodeInt32},
	114:  {"json", columnar.JSON, sqldb.DecodeBytes},
	700:  {"float4", columnar.Float32, decodeFloat32},
	701:  {"float8", columnar.Float64, decodeFloat64},
	1042: {"bpchar", columnar.String, sqldb.DecodeBytes},
	1043: {"varchar", columnar.String, sqldb.DecodeBytes},
	1082: {"date", columnar.Date, decodeDate},
	1083: {"time", columnar.Time, decodeTime},
	1114: {"timestamp", columnar.Timestamp, decodeTimestamp},
	1184: {"timestamptz", columnar.TimestampTZ, decodeTimestampTZ},
	2950: {"uuid", columnar.UUID, decodeUUID},
	3802: {"jsonb", columnar.JSON, decodeJSONB},
}

// elementTypes finds the base type and modifier of the elements of each array column. It omits other
// types, and columns that are declared with several dimensions.
const elementTypes = `WITH RECURSIVE chain(n, oid, modifier, depth) AS (
		SELECT n, t.oid, modifier, 0
		FROM unnest($1::oid[], $2::int4[], $3::oid[], $4::int4[]) WITH ORDINALITY c(type_id, modifier, table_id, number, n)
			JOIN pg_catalog.pg_type t ON typarray = type_id
		WHERE NOT EXISTS (SELECT FROM pg_catalog.pg_attribute WHERE attrelid = table_id AND attnum = number AND attndims > 1)
		UNION ALL
		SELECT n, typbasetype, typtypmod, depth + 1 FROM chain JOIN pg_catalog.pg_type USING (oid) WHERE typtype = 'd')
	SELECT DISTINCT ON (n) n, oid, modifier FROM chain ORDER BY n, depth DESC`

// columnArrays returns the parameters of the queries elementTypes and nativeTypes: four SQL arrays
// with the type, type modifier, table and column number of each column.
func columnArrays(columns []pgconn.FieldDescription) (arrays []string) {
	var lists [4][]string
	for _, c := range columns {
		for i, value := range []any{c.DataTypeOID, c.TypeModifier, c.TableOID, c.TableAttributeNumber} {
			lists[i] = append(lists[i], fmt.Sprint(value))
		}
	}

	for _, list := range lists {
		arrays = append(arrays, arrayOf(list))
	}
	return arrays
}

// describe returns a relation's columns, by preparing its query without running it.
func (db *database) describe(ctx context.Context, r sqldb.Relation) ([]sqldb.Field, error) {
	statement, err := db.leader.Prepare(ctx, "", r.Select("*"), nil)
	if err != nil {
		return nil, dbconn.Classify(err)
	}
	return db.fieldsOf(ctx, statement.Fields)
}

// arrayFields returns a list field for each column that is a one-dimensional array. It asks the
// server only about the columns whose type is not a known scalar.
func (db *database) arrayFields(ctx context.Context, columns []pgconn.FieldDescription) (map[pgconn.FieldDescription]sqldb.Field, error) {
	unknown := slices.DeleteFunc(slices.Clone(columns), func(c pgconn.FieldDescription) bool {
		_, known := scalars[c.DataTypeOID]
		return known || c.DataTypeOID == numericOID
	})
	if len(unknown) == 0 {
		return nil, nil
	}

	type elementType struct {
		N        int // the position of its column, from 1
		OID      uint32
		Modifier int32
	}
	rows, err := dbconn.Collect[elementType](db.Query(ctx, elementTypes, columnArrays(unknown)...))

	fields := map[pgconn.FieldDescription]sqldb.Field{}
	for _, row := range rows {
		c := unknown[row.N-1]
		f := array(scalar(c.Name, row.OID, row.Modifier))
		if row.OID != moneyOID { // the server can convert only single amounts to numbers
			f.Source = sourceType(row.OID, row.Modifier, f.Type.Fields[0].Type)
		}
		fields[c] = f
	}
	return fields, err
}

// fieldsOf returns a field for each column. The server reports domains as their base types.
func (db *database) fieldsOf(ctx context.Context, columns []pgconn.FieldDescription) (fields []sqldb.Field, err error) {
	arrays, err := db.arrayFields(ctx, columns)
	if err != nil {
		return nil, err
	}

	for _, c := range columns {
		f, ok := arrays[c]
		if !ok {
			f, _ = scalar(c.Name, c.DataTypeOID, c.TypeModifier)
			f.Source = sourceType(c.DataTypeOID, c.TypeModifier, f.Type)
		}
		f.Source.Computed = c.TableOID == 0
		w := f.Own.(wire)
		w.described = c
		f.Own = w

		// If the job declares another type, the server can convert the value: to its text, from
		// money to a plain number, or from an array to an array of text.
		f.As = func(want columnar.Column) sqldb.Field {
			k := f.Type.Kind
			hasNonTextElements := k == columnar.List && !f.Type.Fields[0].Type.Kind.Spans()
			switch {
			case want.Type.Kind == columnar.String && !k.Spans():
				return text(f.Name)
			case c.DataTypeOID == moneyOID && want.Type.Kind == columnar.Decimal:
				amount := text(f.Name)
				amount.Own = wire{cast: "::numeric"}
				return amount
			case hasNonTextElements && want.Type.Equal(columnar.ListOf(columnar.Type{Kind: columnar.String})):
				element := text(f.Name)
				element.Own = wire{oid: w.oid}
				return array(element, false)
			}
			return f
		}
		fields = append(fields, f)
	}

	return fields, nil
}

// text returns a field that holds the server's text form of any type.
func text(name string) sqldb.Field {
	return sqldb.Field{Name: name, Type: columnar.Type{Kind: columnar.String}, Decode: sqldb.DecodeBytes, Wire: "text", Own: wire{}}
}

// scalar returns the field for a scalar type. known reports whether the type is decoded from the
// binary format. Any other type is read as the server's text.
func scalar(name string, oid uint32, modifier int32) (f sqldb.Field, known bool) {
	f = sqldb.Field{Name: name, Own: wire{format: binaryFormat, modifier: modifier, oid: oid}}
	if s, ok := scalars[oid]; ok {
		f.Type.Kind = s.kind
		f.Decode = s.decode
		f.Wire = s.name
		return f, true
	}

	// A numeric with a declared precision becomes a decimal, unless it has too many digits. Its
	// scale may be negative or exceed the precision, which takes a wider decimal.
	if oid == numericOID && modifier >= 4 {
		precision, scale := dbconn.NumericModifier(int(modifier))
		f.Type = columnar.Type{Kind: columnar.Decimal, Precision: max(precision, scale, precision-scale), Scale: max(scale, 0)}
		if f.Type.Precision <= columnar.MaxPrecision {
			f.Decode = decodeNumeric(f.Type)
			f.Wire = "numeric"
			return f, true
		}
	}

	f = text(name)
	f.Own = wire{oid: oid}
	return f, false
}

// array returns a list field with the given elements. known means that the elements can be decoded
// from their binary format; otherwise the server casts the array to text[].
func array(element sqldb.Field, known bool) sqldb.Field {
	w := wire{format: binaryFormat, oid: element.Own.(wire).oid, array: true}
	if !known {
		w.cast = "::text[]"
	}
	return sqldb.Field{Name: element.Name, Type: columnar.ListOf(element.Type), Decode: decodeArray(element), Own: w}
}
