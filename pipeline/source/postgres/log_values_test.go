package postgres

import (
	"bytes"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// The driver's own codecs say what a query returns for a value whose text is in the log.
func TestLoggedTextBecomesTheBinaryFormat(t *testing.T) {
	codecs := pgtype.NewMap()
	for oid, texts := range map[uint32][]string{
		pgtype.BoolOID:        {"t", "f"},
		pgtype.ByteaOID:       {`\x`, `\x00ff5c`},
		pgtype.Int2OID:        {"0", "-32768", "32767"},
		pgtype.Int4OID:        {"-2147483648", "2147483647"},
		pgtype.OIDOID:         {"4294967295"},
		pgtype.Int8OID:        {"-9223372036854775808", "9223372036854775807"},
		pgtype.Float4OID:      {"0.1", "-0", "3.4028235e+38", "Infinity"},
		pgtype.Float8OID:      {"0.1", "5e-324", "-Infinity"},
		pgtype.DateOID:        {"2000-01-01", "1999-12-31", "0044-03-15 BC", "infinity", "-infinity"},
		pgtype.TimeOID:        {"00:00:00", "23:59:59.999999", "24:00:00"},
		pgtype.TimestampOID:   {"1969-12-31 23:59:59.5", "0001-01-01 00:00:00 BC", "infinity"},
		pgtype.TimestamptzOID: {"2026-11-30 01:02:03.000004+05:30", "1800-01-01 00:00:00-00:53:28", "-infinity"},
		pgtype.UUIDOID:        {"00112233-4455-6677-8899-aabbccddeeff"},
	} {
		field, _ := scalar("c", oid, -1)
		known, _ := codecs.TypeForOID(oid)
		for _, text := range texts {
			value, err := known.Codec.DecodeValue(codecs, oid, textFormat, []byte(text))
			if infinity, ok := value.(pgtype.InfinityModifier); ok {
				value = infinite(oid, infinity)
			}
			var want []byte
			if err == nil {
				want, err = codecs.Encode(oid, binaryFormat, value, []byte{})
			}
			if err != nil {
				t.Fatalf("%s %s: %v", known.Name, text, err)
			}

			if got, err := converter(field, 0)(nil, []byte(text)); err != nil || !bytes.Equal(got, want) {
				t.Errorf("%s %s: got %x, %v; want %x", known.Name, text, got, err, want)
			}
		}
	}
}

// infinite returns an infinite date or timestamp in a form that the driver can encode.
func infinite(oid uint32, sign pgtype.InfinityModifier) any {
	switch oid {
	case pgtype.DateOID:
		return pgtype.Date{InfinityModifier: sign, Valid: true}
	case pgtype.TimestampOID:
		return pgtype.Timestamp{InfinityModifier: sign, Valid: true}
	}
	return pgtype.Timestamptz{InfinityModifier: sign, Valid: true}
}

func TestLoggedNumericsKeepTheirValue(t *testing.T) {
	const numeric20Scale6 = 20<<16 | 6 + 4
	field, _ := scalar("c", numericOID, numeric20Scale6)
	for _, text := range []string{"0.000000", "0.000001", "-1.500000", "10000.000000", "99999999999999.999999"} {
		data, err := changerows.AppendConverted(nil, []byte(text), converter(field, 0))
		if err != nil {
			t.Fatal(err)
		}

		var v columnar.Vector
		v.Reset(field.Type)
		cell, at, _ := sqldb.NextCell(data, 0)
		if bad := field.Decode(&v, cell, at); bad != nil {
			t.Fatalf("%s: %v", text, bad)
		}
		if got, err := v.Append(nil, field.Type, 0); string(got) != text {
			t.Errorf("%s: got %s, %v", text, got, err)
		}
	}
}

func TestLoggedArrays(t *testing.T) {
	codecs := pgtype.NewMap()
	element, _ := scalar("c", pgtype.TextOID, -1)
	convert := converter(array(element, true), 0)

	for _, text := range []string{`{a}`, `{a,NULL,"NULL",""}`, `{"a,b}","c\"d","e\\f"}`} {
		var want, got []pgtype.Text
		data, err := convert(nil, []byte(text))
		if err == nil {
			err = codecs.Scan(pgtype.TextArrayOID, binaryFormat, data, &got)
		}
		if err == nil {
			err = codecs.Scan(pgtype.TextArrayOID, textFormat, []byte(text), &want)
		}
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: got %v, %v; want %v", text, got, err, want)
		}
	}
}

func TestLoggedTextInOtherStyles(t *testing.T) {
	if got, _ := appendBytea(nil, []byte(`a\000\\\377`)); string(got) != "a\x00\\\xff" {
		t.Errorf("the escape format: got %q", got)
	}

	for text, want := range map[string]string{"$1,234.50": "1234.50", "($0.05)": "-0.05", "-1.234,50 €": "-1234.50"} {
		if got := appendAmount(nil, []byte(text), 2); string(got) != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}

	for text, want := range map[string]string{"10.0.0.1": "10.0.0.1/32", "::1": "::1/128", "10.0.0.0/8": "10.0.0.0/8"} {
		if got, _ := castToText[pgtype.InetOID](nil, []byte(text)); string(got) != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}
