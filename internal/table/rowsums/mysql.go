package rowsums

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// MySQL is the Dialect of MySQL and MariaDB. It hashes a string in its column's own character set,
// which must therefore be the same in both tables.
type MySQL struct{}

// As returns the form of a column, given the name of its type, such as "varchar".
func (MySQL) As(typeName string) Form {
	switch typeName {
	case "float", "double": // their text can lack digits, but a point has all of their bits
		return Form{template: "ST_AsBinary(POINT(%[1]s, 0))"}
	case "timestamp": // its text depends on the session's time zone
		return Form{template: "CAST(UNIX_TIMESTAMP(%[1]s) AS BINARY)"}
	case "bit":
		return Form{template: "CAST(CAST(%[1]s AS UNSIGNED) AS BINARY)"}
	}
	return Form{template: "CAST(%[1]s AS BINARY)"}
}

// values returns the arguments of CONCAT that spell the columns, each as N or as LENGTH:BYTES. It
// avoids IS NULL, which in a WHERE clause can also match a zero date.
func (MySQL) values(columns []Column) string {
	var values []string
	for _, c := range columns {
		name := quote(c.Name, "`")
		values = append(values, fmt.Sprintf("IF(%s <=> NULL, _binary'N', CONCAT(LENGTH(%s), _binary':', %[2]s))", name, fmt.Sprintf(c.Form.template, name)))
	}
	return strings.Join(values, ", ")
}

func (d MySQL) bucket(key []Column) string {
	return fmt.Sprintf("(IFNULL(CRC32(CONCAT(%s)), 0) & %d)", d.values(key), maxBuckets-1)
}

// hash has to replace NULL, which SUM would ignore, and which CONCAT returns for a row that exceeds
// max_allowed_packet. Each call chooses another replacement, so that the two servers disagree.
func (d MySQL) hash(salt int64, columns []Column) string {
	digest := fmt.Sprintf("SHA2(CONCAT(_binary'%d:', %s), 256)", salt, d.values(columns))
	return fmt.Sprintf("IFNULL(CAST(CONV(LEFT(%s, 16), 16, 10) AS UNSIGNED), %d)", digest, rand.Uint64())
}

func (MySQL) isChosen(flags, index string) string {
	return fmt.Sprintf("ASCII(SUBSTRING(_binary'%s', %s + 1, 1)) = %d", flags, index, '1')
}

func (MySQL) subquery(query string) string { return "(" + query + ")" }
