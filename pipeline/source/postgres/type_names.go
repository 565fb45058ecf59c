package postgres

import (
	"fmt"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/pipeline/sources/typemap"
)

// ownNames has the names of the built-in types that source.type_map accepts, by OID.
var ownNames = map[uint32][]string{
	pgtype.BoolOID:        {"boolean", "bool"},
	pgtype.Int2OID:        {"smallint", "int2", "smallserial", "int16"},
	pgtype.Int4OID:        {"integer", "int", "int4", "serial", "int32"},
	pgtype.Int8OID:        {"bigint", "int8", "bigserial", "int64"},
	pgtype.OIDOID:         {"oid", "uint32"},
	pgtype.Float4OID:      {"real", "float4", "float32"},
	pgtype.Float8OID:      {"double precision", "float8", "float", "float64"},
	numericOID:            {"decimal", typemap.Numeric},
	moneyOID:              {typemap.Money},
	pgtype.TextOID:        {"text"},
	pgtype.VarcharOID:     {"character varying", "varchar"},
	pgtype.BPCharOID:      {"character", "char", "bpchar"},
	pgtype.NameOID:        {"name"},
	pgtype.ByteaOID:       {"bytea", "binary"},
	pgtype.UUIDOID:        {"uuid"},
	pgtype.JSONOID:        {"json"},
	pgtype.JSONBOID:       {"jsonb"},
	pgtype.XMLOID:         {"xml"},
	pgtype.DateOID:        {"date"},
	pgtype.TimeOID:        {"time without time zone", "time"},
	pgtype.TimetzOID:      {"time with time zone", "timetz"},
	pgtype.TimestampOID:   {"timestamp without time zone", "timestamp"},
	pgtype.TimestamptzOID: {"timestamp with time zone", "timestamptz"},
	pgtype.IntervalOID:    {"interval"},
	pgtype.InetOID:        {"inet"},
	pgtype.CIDROID:        {"cidr"},
	pgtype.MacaddrOID:     {"macaddr"},
	pgtype.BitOID:         {"bit"},
	pgtype.VarbitOID:      {"bit varying", "varbit"},
}

// typeNames returns source.Connector.TypeNames.
func typeNames() typemap.Names {
	names := typemap.Names{{columnar.String.String()}}
	for _, oid := range slices.Sorted(maps.Keys(ownNames)) {
		names = append(names, ownNames[oid])
	}
	return names
}

// sourceType describes a scalar type for source.type_map. exported is the type of its field.
func sourceType(oid uint32, modifier int32, exported columnar.Type) typemap.Type {
	switch oid {
	case numericOID:
		parameters := ""
		if modifier >= 4 {
			precision, scale := dbconn.NumericModifier(int(modifier))
			parameters = fmt.Sprintf("(%d,%d)", precision, scale)
		}
		return typemap.Decimal(parameters, exported.Kind == columnar.String)
	case moneyOID:
		return typemap.Type{Names: ownNames[oid], Number: typemap.Money}
	}
	return typemap.Type{Names: ownNames[oid]}
}
