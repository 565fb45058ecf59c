package postgres

import (
	"context"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// beginStatements returns the statements that start a transaction in which the text of a value
// does not depend on the defaults of the server, the database or the role.
func (db *database) beginStatements() string {
	sql := `BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY;
		SET LOCAL DateStyle = ISO; SET LOCAL extra_float_digits = 3;
		SET LOCAL standard_conforming_strings = on`

	// The user's own formats are kept, except for the SQL standard's interval style, whose signs
	// other sessions read differently.
	if !db.setByUser("IntervalStyle") || db.leader.ParameterStatus("IntervalStyle") == "sql_standard" {
		sql += "; SET LOCAL IntervalStyle = postgres"
	}
	for _, setting := range []struct{ name, value string }{{"bytea_output", "hex"}, {"xmlbinary", "base64"}} {
		if !db.setByUser(setting.name) {
			sql += "; SET LOCAL " + setting.name + " = " + setting.value
		}
	}

	// Ask for the stored bytes, or the server would fail the whole query at the first invalid byte.
	if db.hasUnknownEncoding() {
		sql += "; SET LOCAL client_encoding = SQL_ASCII"
	}
	return sql
}

// setByUser reports whether the options of the URL, or PGOPTIONS, give a value to a server setting.
func (db *database) setByUser(setting string) bool {
	return strings.Contains(strings.ToLower(db.cfg.RuntimeParams["options"]), strings.ToLower(setting)+"=")
}

// fixMoney makes the server write money as in the C locale, on this connection and on those that
// join its snapshot later.
//
// lc_monetary also affects to_char, so it is left alone unless the relation has a money column. It
// must also stay if its currency does not have two decimal places: the server stores a number of
// minor units, so the amounts would change.
func (db *database) fixMoney(ctx context.Context, r sqldb.Relation) error {
	if localized, err := db.localizesMoney(ctx); err != nil || !localized {
		return err
	}

	statement, err := db.leader.Prepare(ctx, "", r.Select("*"), nil)
	if err != nil || !slices.ContainsFunc(statement.Fields, isMoney) {
		return dbconn.Classify(err)
	}

	db.begin += plainMoney
	return dbconn.Exec(ctx, db.leader, plainMoney)
}

// plainMoney is a statement to append, after which money is written like -$1,234.50.
const plainMoney = "; SET LOCAL lc_monetary = 'C'"

// localizesMoney reports whether a result with money needs plainMoney: the session writes money
// differently from the C locale, its currency has two decimal places, and the user has not set
// lc_monetary.
func (db *database) localizesMoney(ctx context.Context) (bool, error) {
	localized, err := db.Query(ctx, "SELECT 1 WHERE scale(0::money::numeric) = 2 AND (-1234.5)::money::text <> '-$1,234.50'")
	return !localized.Empty() && !db.setByUser("lc_monetary"), err
}

// isMoney reports whether a column has the type money or money[].
func isMoney(f pgconn.FieldDescription) bool {
	const moneyArrayOID = 791
	return f.DataTypeOID == moneyOID || f.DataTypeOID == moneyArrayOID
}

// hasUnknownEncoding reports whether the database stores text without knowing its encoding.
func (db *database) hasUnknownEncoding() bool {
	return db.leader.ParameterStatus("server_encoding") == "SQL_ASCII"
}

// checkEncoding changes the fields in place so that they reject text that is not UTF-8, if the
// server does not check the encoding itself. It fails if the name of a column is not UTF-8.
func (db *database) checkEncoding(fields []sqldb.Field) error {
	if !db.hasUnknownEncoding() {
		return nil
	}

	for i, f := range fields {
		if !utf8.ValidString(f.Name) {
			return sqldb.Refusef("the name of column %d, %q, is not valid UTF-8; rename the column", i+1, f.Name)
		}

		fields[i] = validating(f)
		fields[i].As = func(want columnar.Column) sqldb.Field {
			as := f.As(want)
			// A text column that the job declares as binary may hold any bytes.
			if want.Type.Kind == columnar.Binary && as.Type.Kind == columnar.String {
				as.Type = want.Type
			}
			return validating(as)
		}
	}
	return nil
}

// validating returns a copy of f whose decoder rejects invalid UTF-8 in a string, in JSON, or in a
// list of either. It returns fields of other types unchanged.
func validating(f sqldb.Field) sqldb.Field {
	decode := f.Decode
	t := f.Type
	list := f.Type.Kind == columnar.List
	fix := advice.Textf("convert it in a query, or use %s", advice.Flags("--on-bad-row reject", "--rejects-to rejects"))
	if list {
		t = t.Fields[0].Type
	} else {
		fix = advice.Textf("%s, %s", advice.DeclareAs("binary"), fix)
	}
	if t.Kind != columnar.String && t.Kind != columnar.JSON {
		return f
	}

	f.Wire = "" // the cells must be decoded to be validated
	f.Decode = func(v *columnar.Vector, cell []byte, at uint32) *sqldb.BadValue {
		// Find the texts in the cell. A list is decoded into a scratch vector to locate its
		// elements.
		texts := []columnar.Span{{Len: uint32(len(cell))}}
		if list {
			var elements columnar.Vector
			elements.Reset(f.Type)
			if decode(&elements, cell, 0) == nil {
				texts = elements.Kids[0].Str
			}
		}

		for _, span := range texts {
			if text := cell[span.Off:][:span.Len]; !utf8.Valid(text) {
				return &sqldb.BadValue{
					Value:  string(text),
					Reason: "is not valid UTF-8, which a SQL_ASCII database does not enforce",
					Advice: fix,
				}
			}
		}

		return decode(v, cell, at)
	}
	return f
}
