package rowsums

import (
	"fmt"
	"slices"
	"strings"
)

// Postgres is the Dialect of PostgreSQL. It hashes the binary form of a record, which has the type
// and length of each value. Unlike text, that depends on no setting but the client's encoding.
type Postgres struct{}

// As returns the form of a column whose values a built-in type holds exactly. The name must be safe
// in SQL, and have no modifier.
func (Postgres) As(typeName string) Form {
	// The binary form of money counts the smallest unit of the server's currency.
	if array, isMoney := strings.CutPrefix(typeName, "money"); isMoney {
		typeName = "numeric" + array
	}
	return Form{template: "%[1]s::" + typeName, isInteger: slices.Contains([]string{"smallint", "integer", "bigint"}, typeName)}
}

// Printed returns the form of a column whose type has another OID in each database, and which a mirror
// gets as text. It avoids a cast, which users can redefine, and IS NULL, which looks into records.
func (Postgres) Printed() Form {
	return Form{template: "CASE WHEN num_nulls(%[1]s) = 0 THEN concat(%[1]s) END"}
}

// values returns the list of the columns in their forms.
func (Postgres) values(columns []Column) string {
	var values []string
	for _, c := range columns {
		values = append(values, fmt.Sprintf(c.Form.template, quote(c.Name, `"`)))
	}
	return strings.Join(values, ", ")
}

func (d Postgres) bucket(key []Column) string {
	if len(key) == 1 && key[0].Form.isInteger {
		return fmt.Sprintf("(coalesce(hashint8(%s), 0) & %d)", d.values(key), maxBuckets-1)
	}
	return fmt.Sprintf("(hashtext(encode(record_send(ROW(%s)), 'hex')) & %d)", d.values(key), maxBuckets-1)
}

// hash uses the function of hash partitioning, which no FIPS policy disables. SHA-256 would double the time.
func (d Postgres) hash(salt int64, columns []Column) string {
	return fmt.Sprintf("hashtextextended(encode(record_send(ROW(%s)), 'hex'), %d)", d.values(columns), salt)
}

func (Postgres) isChosen(flags, index string) string {
	return fmt.Sprintf("get_byte('%s'::bytea, %s) = %d", flags, index, '1')
}

// subquery hides the key's statistics. The planner would expect a group for each key, and sort the table.
func (Postgres) subquery(query string) string { return "(" + query + " OFFSET 0)" }
