package mysql

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
)

// ALTER TABLE can change a column's values without logging any rows, and the table must then be
// copied again. This file decides when that is unnecessary: a column keeps its values as long as
// each of its definitions holds all values of the one before.

// columnType is the part of a column's definition that decides which values it holds. The zero value
// stands for a definition that is not understood, for which holds is false in both directions.
type columnType struct {
	base                   string   // the type's name in lower case, such as "varchar"
	size, scale            int64    // the length or precision; the fractional digits, also of a second
	labels                 []string // the members of an ENUM or SET
	charset                string
	unsigned, zerofill     bool
	notNull, autoIncrement bool
}

var (
	synonyms     = map[string]string{"integer": "int", "bool": "tinyint", "boolean": "tinyint", "numeric": "decimal", "dec": "decimal"}
	defaultSizes = map[string]int64{"decimal": 10, "char": 1, "binary": 1, "bit": 1}

	// integerSizes has the number of bits of each integer type.
	integerSizes = map[string]int{"tinyint": 8, "smallint": 16, "mediumint": 24, "int": 32, "bigint": 64}

	// largeSizes has the capacity in bytes of the TEXT and BLOB types, by the prefix of their name.
	largeSizes = map[string]int64{"tiny": 1<<8 - 1, "": 1<<16 - 1, "medium": 1<<24 - 1, "long": 1<<32 - 1}
)

// parseType consumes a type with its arguments, such as DECIMAL(10, 2). It also looks for UNSIGNED
// and ZEROFILL in the remaining tokens, which it does not consume.
func parseType(ts *tokens) (c columnType) {
	name := strings.ToLower(ts.next().text)
	c.base = cmp.Or(synonyms[name], name)
	ts.accept("PRECISION") // as in DOUBLE PRECISION

	var numbers []int64
	if ts.accept("(") {
		for _, argument := range ts.list() {
			if !c.hasLabels() {
				numbers = append(numbers, dbconn.Integer(argument.next().text))
				continue
			}
			label, ok := argument.label()
			if !ok {
				return columnType{}
			}
			c.labels = append(c.labels, label)
		}
	}

	c.size = defaultSizes[c.base]
	switch {
	case numbers == nil:
	case c.largeSize() > 0: // for TEXT(n) and BLOB(n), the server chooses another type
		return columnType{}
	case strings.Contains(c.base, "time"):
		c.scale = numbers[0]
	default:
		c.size = numbers[0]
		if len(numbers) > 1 {
			c.scale = numbers[1]
		}
	}

	attributes := ts.outsideParentheses()
	c.zerofill = attributes.contains("ZEROFILL")
	c.unsigned = attributes.contains("UNSIGNED") || c.zerofill

	// A display width, as in INT(11), matters only with ZEROFILL.
	hasWidth := integerSizes[c.base] > 0 || c.base == "year"
	if hasWidth && !c.zerofill {
		c.size = 0
	}
	return c
}

// label returns the ENUM or SET member that the tokens spell. It reports false unless they are a
// single string with only one spelling. That excludes backslashes, and also ?, which the catalog
// shows for an emoji.
func (ts tokens) label() (string, bool) {
	t := ts.next()
	return t.literal, t.is("'") && len(ts) == 0 && !strings.ContainsAny(t.literal, `\?`)
}

// typeOf returns the type of a column as the server's catalog has described it.
func typeOf(column columnState, table definition) columnType {
	ts := tokenize(column.Type, true)
	c := parseType(&ts)
	c.charset = charsetOf(column.Collation)
	c.notNull = slices.Contains(table.NotNull, column.Name)
	c.autoIncrement = table.Automatic == column.Name
	return c
}

// parseColumn reads the column definition in a MODIFY clause. on is the server that logged it.
// charset is the table's default character set, or "" if that is not known.
func parseColumn(ts tokens, charset string, on server) columnType {
	c := parseType(&ts)
	attributes := ts.outsideParentheses()

	// These keywords compute values, imply other attributes, or continue the name of another type.
	hasOthers := attributes.containsAny(
		"AS", "SERIAL", "KEY", "BINARY", "ASCII", "UNICODE", "BYTE", "VARYING", "COMPRESSED", "INVISIBLE", "VERSIONING")

	// The server may make a TIMESTAMP NOT NULL by itself.
	mayBeRequired := c.base == "timestamp" && !attributes.contains("NOT", "NULL") && !attributes.declaresNull()
	if hasOthers || mayBeRequired {
		return columnType{}
	}

	c.autoIncrement = attributes.contains("AUTO_INCREMENT")
	c.notNull = attributes.contains("NOT", "NULL") || c.autoIncrement
	if c.notNull && attributes.declaresNull() { // contradictory attributes, of which the last counts
		return columnType{}
	}

	if c.base == "json" && on.isMariaDB() { // an alias on MariaDB
		c.base, charset = "longtext", "utf8mb4"
	}
	if c.hasLabels() || c.isText() {
		c.charset = cmp.Or(attributes.charset(), charset, "unknown")
	}
	return c
}

// declaresNull reports whether a column's attributes have a NULL that is not part of NOT NULL or
// DEFAULT NULL.
func (ts tokens) declaresNull() bool {
	for len(ts) > 0 {
		if ts.accept("NULL") {
			return true
		}
		if !ts.accept("NOT", "NULL") && !ts.accept("DEFAULT", "NULL") {
			ts.next()
		}
	}
	return false
}

// charset returns the character set that some attributes or options name, or "".
func (ts tokens) charset() string {
	for len(ts) > 0 {
		if ts.accept("CHARACTER", "SET") || ts.accept("CHAR", "SET") || ts.acceptAny("CHARSET", "COLLATE") {
			ts.accept("=")
			name := ts.next()
			return charsetOf(cmp.Or(name.literal, name.text))
		}
		ts.next()
	}
	return ""
}

// charsetOf returns the canonical character set for the name of a collation or character set, such
// as "utf8mb3" for "utf8_general_ci".
func charsetOf(name string) string {
	charset, _, _ := strings.Cut(strings.ToLower(name), "_")
	if charset == "utf8" {
		return "utf8mb3"
	}
	return charset
}

func (c columnType) hasLabels() bool { return c.base == "enum" || c.base == "set" }

func (c columnType) isText() bool {
	return strings.HasSuffix(c.base, "char") || strings.HasSuffix(c.base, "text")
}

// largeSize returns the bytes that a TEXT or BLOB holds, or 0 for another type.
func (c columnType) largeSize() int64 {
	for _, family := range []string{"text", "blob"} {
		if prefix, ok := strings.CutSuffix(c.base, family); ok {
			return largeSizes[prefix]
		}
	}
	return 0
}

// maxBytes returns the size of the longest value of a string type that is not padded, or 0 for
// another type.
func (c columnType) maxBytes() int64 {
	switch c.base {
	case "varchar":
		return 4 * c.size // a character has up to four bytes
	case "varbinary":
		return c.size
	}
	return c.largeSize()
}

// bound returns the exclusive upper limit of an integer or decimal type, or 0 for another type.
func (c columnType) bound() float64 {
	bits := integerSizes[c.base]
	switch {
	case bits > 0 && c.unsigned:
		return math.Ldexp(1, bits)
	case bits > 0:
		return math.Ldexp(1, bits-1)
	case c.base == "decimal":
		return math.Pow10(int(c.size - c.scale))
	}
	return 0
}

// holds reports whether a column keeps all of its values if its type changes from was to c.
func (c columnType) holds(was columnType) bool {
	isUnknown := c.base == "" || was.base == ""
	replacesNull := c.notNull && !was.notNull
	replacesZero := c.autoIncrement && !was.autoIncrement
	replacesValues := replacesNull || replacesZero
	losesSign := c.unsigned && !was.unsigned
	if isUnknown || replacesValues || losesSign || c.charset != was.charset || c.scale < was.scale {
		return false
	}

	sameBase := c.base == was.base
	switch {
	case c.zerofill || was.zerofill: // the padding shows in the text, so the types must be the same
	case c.bound() > 0 && was.bound() > 0:
		return c.bound() >= was.bound()
	case c.largeSize() > 0 && was.maxBytes() > 0:
		return c.largeSize() >= was.maxBytes()
	case c.base == "enum": // every former label must remain, in any order
		return sameBase && !slices.ContainsFunc(was.labels, func(label string) bool { return !slices.Contains(c.labels, label) })
	case c.base == "set": // the text of a SET is in the order of its labels
		return sameBase && c.appendsTo(was)
	case slices.Contains([]string{"char", "varchar", "varbinary", "bit", "time", "datetime", "timestamp"}, c.base):
		return sameBase && c.size >= was.size
	}

	return sameBase && c.size == was.size && c.scale == was.scale && c.zerofill == was.zerofill
}

// appendsTo reports whether the labels of c start with all labels of was, in the same order.
func (c columnType) appendsTo(was columnType) bool {
	return len(c.labels) >= len(was.labels) && slices.Equal(c.labels[:len(was.labels)], was.labels)
}

// respells reports whether an expression can notice a change from was to c even though the values
// are kept, as when 1.5 becomes 1.50 or the labels of an ENUM get another order.
func (c columnType) respells(was columnType) bool {
	return c.scale != was.scale || (c.base == "decimal") != (was.base == "decimal") || !c.appendsTo(was)
}
