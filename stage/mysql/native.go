package mysql

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// label matches one label of an ENUM or SET, as the server quotes it.
const label = `'(?:[^'\\]|''|\\[\\0nr])*'`

// definition matches a source's type, such as "varchar(20) COLLATE utf8mb4_bin KEY". Its groups are
// the fields of nativeType, in order. Only the parts that it captures are put in a statement.
var definition = regexp.MustCompile(`^([a-z]+[46]?)(\((?:\d+(?:,\d+)?|` + label + `(?:,` + label + `)*)\))?((?: unsigned)?(?: zerofill)?)(?: /\*[^*]*\*/)?(?: COLLATE (\w+))?( KEY)?$`)

// nativeType is a parsed MySQL or MariaDB column type. The zero value stands for no such type, as
// for a column from another kind of source.
type nativeType struct {
	base       string // such as "decimal"
	arguments  string // such as "(10,2)", with the parentheses
	attributes string // such as " unsigned", with the leading space
	collation  string

	key            bool // the column is in a unique key of the source
	keepsCollation bool // an existing column needs this very collation, and not just its character set
}

// parseNative returns a source column's own type, or zero unless the source is MySQL or MariaDB.
func parseNative(n columnar.Native) nativeType {
	if n.Server != backendName {
		return nativeType{}
	}

	t := parseType(n.Type)
	t.keepsCollation = t.collation != "" && n.Definition != ""
	return t
}

// parseType parses a type such as "decimal(10,2) unsigned". It returns zero if it cannot.
func parseType(text string) nativeType {
	m := definition.FindStringSubmatch(text)
	if m == nil {
		return nativeType{}
	}

	return nativeType{
		base:       strings.Replace(m[1], "geomcollection", "geometrycollection", 1),
		arguments:  m[2],
		attributes: m[3],
		collation:  m[4],
		key:        m[5] != "",
	}
}

// String returns the type as SQL, without its collation.
func (n nativeType) String() string { return n.base + n.arguments + n.attributes }

// canCreate reports whether the server can have a column of the type, with all of its values.
func (s *store) canCreate(n nativeType) bool {
	switch n.base {
	case "", "null", "vector": // few server versions have VECTOR
		return false
	case "uuid", "inet4", "inet6":
		return s.mariaDB
	case "enum", "set": // the catalog shows ? for an emoji or raw bytes, so such labels are unknown
		return n.collation != "binary" && !strings.Contains(n.arguments, "?")
	}
	return true
}

// nativeType returns the type with which a new column copies the source's own type, or zero if the
// server cannot have that type.
func (s *store) nativeType(source columnar.Native) nativeType {
	n := parseNative(source)
	if !s.canCreate(n) {
		return nativeType{}
	}
	if n.base == "float" || n.base == "double" { // (M,D) would round the values of a view
		n.arguments = ""
	}
	return n
}

// scaleWarning returns a warning if a new table has FLOAT columns where the source has FLOAT(M,D),
// or else "". The warning has the statement that restores the source's types.
func (s *store) scaleWarning(columns []columnar.Column) string {
	var clauses []string
	for _, c := range columns {
		n := parseNative(c.Native)
		if n.base != "float" || n.arguments == "" {
			continue
		}

		clause := "MODIFY " + quoteName(c.Name) + " " + n.String()
		if s.IsRequired(c) {
			clause += " NOT NULL"
		}
		clauses = append(clauses, clause)
	}

	if clauses == nil {
		return ""
	}
	return "the new table has FLOAT for the source's FLOAT(M,D). It stores the same values, but shows only six digits of them; " +
		"to see them as at the source, run: ALTER TABLE " + s.name + " " + strings.Join(clauses, ", ") + ";"
}

// definitionOf returns the SQL definition of a nullable column of type n, without its name. If the
// server lacks the type's collation, it substitutes a binary one.
func (s *store) definitionOf(ctx context.Context, n nativeType) (string, error) {
	definitions, err := s.definitionsOf(ctx, []nativeType{n})
	if err != nil {
		return "", err
	}
	return definitions[0], nil
}

// definitionsOf is definitionOf for several types, in one request.
func (s *store) definitionsOf(ctx context.Context, types []nativeType) ([]string, error) {
	definitions := make([]string, len(types))
	var collated []int
	var probes []step
	for i, n := range types {
		switch {
		case n.base == "timestamp": // without NULL, the server may make it NOT NULL and update it by itself
			definitions[i] = n.String() + " NULL"
		case n.collation == "":
			definitions[i] = n.String()
		default: // servers have different collations, so ask this one whether it has the source's
			collated = append(collated, i)
			probes = append(probes, step{sql: "SELECT CONVERT('' USING " + quoteName(n.charset()) + ") COLLATE " + quoteName(n.collation)})
		}
	}

	for i, probe := range s.askAll(ctx, probes) {
		definition, err := s.collatedDefinition(types[collated[i]], probe.Err)
		if err != nil {
			return nil, err
		}
		definitions[collated[i]] = definition
	}
	return definitions, nil
}

// collatedDefinition returns the definition of a type with a collation. err is the outcome of using
// that collation on this server.
func (s *store) collatedDefinition(n nativeType, err error) (string, error) {
	// Keeping the source's character set keeps the row as short as the source's.
	charset := n.charset()
	if errorNumber(err) == unknownCollation && !n.isNoPadKey() {
		n.collation = charset + "_bin"
		err = nil
	} else if errorNumber(err) == unknownCollation || dbconn.Permanent(err) {
		// Trailing spaces must count, or the server lacks the character set too.
		charset = "utf8mb4"
		n.collation = s.exactCollation()
		err = nil
	}

	return n.String() + " CHARACTER SET " + quoteName(charset) + " COLLATE " + quoteName(n.collation), err
}

// charset returns the character set of the type's collation, such as latin1 for latin1_bin.
func (n nativeType) charset() string {
	charset, _, _ := strings.Cut(n.collation, "_")
	return charset
}

// isNoPadKey reports whether the column is a key in which trailing spaces count, so that "a" and
// "a " are different rows. A character set's ordinary binary collation would ignore them.
func (n nativeType) isNoPadKey() bool {
	noPad := strings.Contains(n.collation, "_0900_") || strings.Contains(n.collation, "_nopad_")
	return n.key && noPad && n.base != "char" && !n.hasLabels()
}

// tooWide are the numbers of the errors for a column and for a row that exceed the server's limits.
var tooWide = []uint16{1074, 1118}

// withoutLengths returns a copy of source whose CHAR, VARCHAR, BINARY and VARBINARY columns have
// lost their own types. They then get types that are stored outside the row. That helps with a
// view, whose strings may be too long for a table's row.
func withoutLengths(source upsert.Source) upsert.Source {
	source.Columns = slices.Clone(source.Columns)
	for i, c := range source.Columns {
		if base := parseNative(c.Native).base; strings.HasSuffix(base, "char") || strings.HasSuffix(base, "binary") {
			source.Columns[i].Native.Type = ""
		}
	}
	return source
}

// nativeKeyType returns the type with which a new key column copies the source's own type, or zero
// if that type does not suit a key. columns is the number of key columns, which share the space of
// one index entry.
//
// A key of the source keeps its collation, so that a row is still the same row if its key's case
// changes. In any other column, only identical strings are the same key.
func (s *store) nativeKeyType(c columnar.Column, columns int) nativeType {
	n := parseNative(c.Native)
	length := n.size()

	switch {
	case n.base == "timestamp": // a key cannot be declared NULL, nor be left to the server's default
		return nativeType{base: "datetime", arguments: n.arguments}
	case strings.HasSuffix(n.base, "char") && 0 < length && length <= maxKeyCharacters/columns:
		if n.key {
			return s.nativeType(c.Native)
		}
		return nativeType{base: "varchar", arguments: n.arguments, collation: s.exactCollation()}
	case strings.HasSuffix(n.base, "binary") && 0 < length && length <= maxKeyBytes/columns,
		!c.Type.Kind.Spans(), // not a string, binary or JSON value
		slices.Contains([]string{"date", "time", "datetime", "decimal", "enum", "set", "uuid", "inet4", "inet6"}, n.base):
		return s.nativeType(c.Native)
	}
	return nativeType{}
}

// size returns the type's only argument, such as 20 for varchar(20), or 0.
func (n nativeType) size() int { return integer(strings.Trim(n.arguments, "()")) }

// unusualDate matches the dates that MySQL stores but no calendar has, such as 0000-00-00 and 2026-02-31.
var unusualDate = regexp.MustCompile(`^(\d{4}-(?:0\d|1[0-2])-(?:[0-2]\d|3[01]))(?: ((?:[01]\d|2[0-3]):[0-5]\d:[0-5]\d)(?:\.(\d{1,6}))?)?$`)

// appendUnusualDate appends the canonical spelling of a date that matches unusualDate, and reports
// whether the column can hold it exactly.
func (c *column) appendUnusualDate(dst, text []byte) ([]byte, bool) {
	m := unusualDate.FindStringSubmatch(string(text))
	if m == nil {
		return dst, false
	}

	// The only such value that a TIMESTAMP can hold is all zeros.
	if c.base == "timestamp" && strings.ContainsAny(m[0], "123456789") {
		return dst, false
	}

	date := m[1]
	clock := (m[2] + "00:00:00")[:8] // midnight if there is no time
	fraction := strings.TrimRight(m[3], "0")

	dst = append(dst, date...)
	if c.kind == columnar.Date {
		return dst, clock == "00:00:00" && fraction == ""
	}
	return append(dst, " "+clock+"."+(fraction + "000000")[:6]...), len(fraction) <= c.scale
}
