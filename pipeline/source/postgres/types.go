package postgres

import (
	"context"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/dbconn"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// wire is how a field is requested from the server.
type wire struct {
	format   int16
	cast     string // appended to the column in the select list
	modifier int32  // the type modifier, or -1

	described pgconn.FieldDescription // set only in the fields that describe returns
}

const (
	binaryFormat = 1
	moneyOID     = 790
	numericOID   = 1700
)

// scalars lists, by OID, the types that are decoded from the binary format.
var scalars = map[uint32]struct {
	kind   columnar.Kind
	decode sqldb.DecodeFunc
}{
	16:   {columnar.Bool, decodeBool},
	17:   {columnar.Binary, sqldb.DecodeBytes},
	20:   {columnar.Int64, decodeInt64},
	21:   {columnar.Int16, decodeInt16},
	23:   {columnar.Int32, decodeInt32},
	25:   {columnar.String, sqldb.DecodeBytes}, // text
	26:   {columnar.Uint32, decodeInt32},       // oid
	114:  {columnar.JSON, sqldb.DecodeBytes},
	700:  {columnar.Float32, decodeFloat32},
	701:  {columnar.Float64, decodeFloat64},
	1042: {columnar.String, sqldb.DecodeBytes}, // char(n)
	1043: {columnar.String, sqldb.DecodeBytes}, // varchar
	1082: {columnar.Date, decodeDate},
	1083: {columnar.Time, decodeTime},
	1114: {columnar.Timestamp, decodeTimestamp},
	1184: {columnar.TimestampTZ, decodeTimestampTZ},
	2950: {columnar.UUID, decodeUUID},
	3802: {columnar.JSON, decodeJSONB},
}

// elementType finds the base type and modifier of an array's elements. It returns nothing for other
// types, and for a column that is declared with several dimensions.
const elementType = `WITH RECURSIVE chain(oid, modifier, depth) AS (
		SELECT oid, $2::int4, 0 FROM pg_catalog.pg_type WHERE typarray = $1
		UNION ALL
		SELECT typbasetype, typtypmod, depth + 1 FROM chain JOIN pg_catalog.pg_type USING (oid) WHERE typtype = 'd')
	SELECT oid, modifier FROM chain
	WHERE NOT EXISTS (SELECT FROM pg_catalog.pg_attribute WHERE attrelid = $3 AND attnum = $4::int4 AND attndims > 1)
	ORDER BY depth DESC LIMIT 1`

// describe returns a relation's columns. The server reports domains as their base types.
func (db *database) describe(ctx context.Context, r sqldb.Relation) (fields []sqldb.Field, err error) {
	statement, err := db.leader.Prepare(ctx, "", r.Select("*"), nil)
	if err != nil {
		return nil, err
	}
	for _, c := range statement.Fields {
		f, known := scalar(c.Name, c.DataTypeOID, c.TypeModifier)
		if !known && c.DataTypeOID != numericOID {
			found, err := dbconn.Query(ctx, db.leader, elementType, c.DataTypeOID, c.TypeModifier, c.TableOID, c.TableAttributeNumber)
			if err != nil {
				return nil, err
			}
			if len(found) > 0 {
				f = array(scalar(c.Name, uint32(dbconn.Integer(found[0][0])), int32(dbconn.Integer(found[0][1]))))
			}
		}
		w := f.Own.(wire)
		w.described = c
		f.Own = w
		f.As = func(want columnar.Column) sqldb.Field {
			switch k := f.Type.Kind; {
			case want.Type.Kind == columnar.String && !k.Spans():
				return text(f.Name)
			case c.DataTypeOID == moneyOID && want.Type.Kind == columnar.Decimal:
				amount := text(f.Name)
				amount.Own = wire{cast: "::numeric"}
				return amount
			case k == columnar.List && !f.Type.Fields[0].Type.Kind.Spans() && want.Type.Equal(columnar.ListOf(columnar.Type{Kind: columnar.String})):
				return array(text(f.Name), false)
			}
			return f
		}
		fields = append(fields, f)
	}
	return fields, nil
}

// text returns a field that holds the server's text form of any type.
func text(name string) sqldb.Field {
	return sqldb.Field{Name: name, Type: columnar.Type{Kind: columnar.String}, Decode: sqldb.DecodeBytes, Own: wire{}}
}

// scalar returns a field in the binary format if its type is known, and in text otherwise.
func scalar(name string, oid uint32, modifier int32) (f sqldb.Field, known bool) {
	f = sqldb.Field{Name: name, Own: wire{format: binaryFormat, modifier: modifier}}
	if s, ok := scalars[oid]; ok {
		f.Type.Kind, f.Decode = s.kind, s.decode
		return f, true
	}
	if oid == numericOID && modifier >= 4 {
		precision, scale := dbconn.NumericModifier(int(modifier))
		f.Type = columnar.Type{Kind: columnar.Decimal, Precision: max(precision, scale, precision-scale), Scale: max(scale, 0)}
		if f.Type.Precision <= columnar.MaxPrecision {
			f.Decode = decodeNumeric(f.Type)
			return f, true
		}
	}
	return text(name), false
}

func array(element sqldb.Field, known bool) sqldb.Field {
	w := wire{format: binaryFormat}
	if !known {
		w.cast = "::text[]"
	}
	return sqldb.Field{Name: element.Name, Type: columnar.ListOf(element.Type), Decode: decodeArray(element), Own: w}
}
