package mysql

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/widen"
)

// largeTypes has the capacity in bytes of the TEXT and BLOB types, by the prefix of their name.
var largeTypes = map[string]int{"tiny": 1<<8 - 1, "": 1<<16 - 1, "medium": 1<<24 - 1, "long": 1<<31 - 1}

// declaredType returns the column's parsed type, with its collation.
func (c *column) declaredType() nativeType {
	n := parseType(c.declared)
	n.collation = c.collation
	return n
}

// canonical returns the type in a form that can be compared, without the details that do not affect
// its values. For example, int(11) becomes int, and datetime(0) becomes datetime.
func (n nativeType) canonical() nativeType {
	n.key = false
	n.keepsCollation = false
	if n.base == "boolean" {
		return nativeType{base: "tinyint"}
	}

	ignoresWidth := integerBits[n.base] > 0 && !strings.Contains(n.attributes, "zerofill")
	hasDefaultPrecision := n.arguments == "(0)" && strings.Contains(n.base, "time")
	if ignoresWidth || hasDefaultPrecision {
		n.arguments = ""
	}
	return n
}

func (n nativeType) isText() bool {
	return strings.HasSuffix(n.base, "char") || strings.HasSuffix(n.base, "text")
}

func (n nativeType) hasLabels() bool { return n.base == "enum" || n.base == "set" }

func (n nativeType) isBinary() bool {
	return strings.HasSuffix(n.base, "binary") || strings.HasSuffix(n.base, "blob")
}

// isPadded reports whether the server pads the type's values to a fixed length.
func (n nativeType) isPadded() bool { return n.base == "char" || n.base == "binary" }

// isLongText reports whether the type's values, as text, may be too long for a VARCHAR.
func (n nativeType) isLongText() bool {
	return n.base == "json" || n.base == "set" || strings.HasSuffix(n.base, "text")
}

// limits returns the length of the longest string that may fit into the type, and the length up to
// which every string fits. They differ for TEXT types, whose limit is in bytes, because a character
// takes up to four.
func (n nativeType) limits() (most, least int) {
	if prefix, isText := strings.CutSuffix(n.base, "text"); isText {
		return largeTypes[prefix], largeTypes[prefix] / 4
	}
	if prefix, isBlob := strings.CutSuffix(n.base, "blob"); isBlob {
		return largeTypes[prefix], largeTypes[prefix]
	}
	return n.size(), n.size()
}

// holdsStrings reports whether n can store every value of other unchanged. Either both types are
// text, or both are binary.
func (n nativeType) holdsStrings(other nativeType) bool {
	most, least := n.limits()
	needed, _ := other.limits()
	if strings.HasSuffix(n.base, "text") && strings.HasSuffix(other.base, "text") {
		return most >= needed
	}

	// A longer CHAR returns the same values, but a longer BINARY would add zero bytes to them.
	if n.isPadded() {
		isLongerChar := most > needed && n.isText()
		return n.base == other.base && (most == needed || isLongerChar)
	}
	return least >= needed
}

// number returns the columnar type that holds the values of a numeric type. ok is false for other
// types, including YEAR and BIT.
func (n nativeType) number() (t columnar.Type, ok bool) {
	switch bits := integerBits[n.base]; {
	case n.base == "year" || n.base == "bit":
		return t, false
	case bits > 0 && strings.Contains(n.attributes, "unsigned"):
		t.Kind = integerKinds[bits].unsigned
	case bits > 0:
		t.Kind = integerKinds[bits].signed
	case n.base == "decimal":
		precision, scale, _ := strings.Cut(strings.Trim(n.arguments, "()"), ",")
		t = columnar.Type{Kind: columnar.Decimal, Precision: integer(precision), Scale: integer(scale)}
	case n.base == "float" || n.base == "double":
		t.Kind = kinds[n.base]
	}
	return t, t.Kind != 0
}

// holding returns a type, with its collation, that holds every value of n and of wanted. The result
// is n if n already does. longer reports whether the result differs from n only by a higher limit,
// more labels or a larger character set. n and wanted must be canonical.
func (n nativeType) holding(wanted nativeType) (both nativeType, longer bool) {
	both, longer = n.holdingValues(wanted)
	if !both.isText() && !both.hasLabels() {
		both.collation = ""
		return both, longer
	}

	// Keep the present collation if its character set has all wanted characters. Otherwise switch to
	// utf8mb4, which has every character. A type without a collation takes the wanted one, if any.
	switch charset := cmp.Or(wanted.charset(), "utf8mb4"); {
	case n.collation == "":
		both.collation = cmp.Or(wanted.collation, "utf8mb4_bin")
	case n.charset() == charset || n.charset() == "utf8mb4":
		both.collation = n.collation
	default:
		longer = longer || both == n
		both.collation = "utf8mb4_bin"
		if charset == "utf8mb4" {
			both.collation = cmp.Or(wanted.collation, both.collation)
		}
	}
	return both, longer
}

// textWidth is the length of the longest text of a number, time or UUID.
const textWidth = maxPrecision + 2

// holdingValues returns a type that holds every value of n and of wanted, without regard to
// character sets. longer reports whether the result only raises a limit of n, or adds labels.
func (n nativeType) holdingValues(wanted nativeType) (both nativeType, longer bool) {
	own, isNumber := n.number()
	other, wantsNumber := wanted.number()
	bothText := n.isText() && wanted.isText()
	bothBinary := n.isBinary() && wanted.isBinary()
	sameStrings := bothText || bothBinary
	dates := []string{"date", "timestamp", "datetime"}

	// Types of one family usually have a common type in that family.
	switch {
	case n.String() == wanted.String(), sameStrings && n.holdsStrings(wanted):
		return n, false
	case sameStrings && wanted.holdsStrings(n):
		return wanted, true
	case isNumber && wantsNumber:
		if t, ok := widen.Number(own, other); ok && t.Precision <= maxPrecision && t.Scale <= maxScale {
			// number returns the same kind for MEDIUMINT and INT, although INT is wider.
			outgrowsMediumint := n.base == "mediumint" && other.Kind == own.Kind

			// It also ignores UNSIGNED on a DECIMAL, FLOAT or DOUBLE, which is only a limit.
			isUnsigned := func(t nativeType) bool { return strings.Contains(t.attributes, "unsigned") }
			gainsSign := t.Equal(own) && isUnsigned(n) && !isUnsigned(wanted) && integerBits[n.base] == 0
			if t.Equal(own) && !outgrowsMediumint && !gainsSign {
				return n, false
			}
			return parseType(sqlType(t)), gainsSign
		}
	case n.base == wanted.base && n.hasLabels():
		if hasAllLabels(n, wanted) {
			return n, false
		}
		if hasAllLabels(wanted, n) {
			return wanted, true
		}
	case n.base == wanted.base && (strings.Contains(n.base, "time") || n.base == "bit"):
		if wanted.size() > n.size() {
			return wanted, true
		}
		return n, false
	case slices.Contains(dates, n.base) && slices.Contains(dates, wanted.base):
		return parseType(fmt.Sprintf("datetime(%d)", max(n.size(), wanted.size()))).canonical(), false
	}

	// Otherwise only a string can hold the values of both types.
	switch {
	case n.base == "longblob", n.base == "longtext" && !wanted.isBinary():
		return n, false
	case (n.isBinary() || wanted.isBinary()) && n.fitsKey() && wanted.fitsKey():
		return parseType(fmt.Sprintf("varbinary(%d)", 4*maxChar)), false
	case n.isBinary() || wanted.isBinary():
		return nativeType{base: "longblob"}, false
	case n.isLongText() || wanted.isLongText():
		return nativeType{base: "longtext"}, false
	}

	// Short values get a VARCHAR, which can stay in an index, unlike a LONGTEXT.
	length := textWidth
	for _, t := range []nativeType{n, wanted} {
		if t.isText() {
			length = max(length, t.size())
		} else if t.hasLabels() {
			length = max(length, maxChar)
		}
	}
	return parseType(fmt.Sprintf("varchar(%d)", length)), false
}

// fitsKey reports whether the text of the type's values is short enough for an index.
func (n nativeType) fitsKey() bool {
	most, _ := n.limits()
	return most <= maxChar && n.base != "json" && n.base != "set"
}

// hasAllLabels reports whether the ENUM or SET n has every label of other.
func hasAllLabels(n, other nativeType) bool {
	own := quotedLabel.FindAllString(n.arguments, -1)
	isMissing := func(label string) bool { return !slices.Contains(own, label) }
	return !slices.ContainsFunc(quotedLabel.FindAllString(other.arguments, -1), isMissing)
}

// hasType reports whether the column already has the type n. Servers have different collations, so
// the collation is compared only for a key column.
func (c *column) hasType(n nativeType) bool {
	own := c.declaredType().canonical()
	if n.keepsCollation && own.collation != n.collation {
		return false
	}

	// definitionOf substitutes an exact utf8mb4 collation for a NO PAD collation that the server
	// lacks.
	substituted := n.isNoPadKey() && c.exact()
	mayMergeKeys := c.mayMergeKeys(n)

	n = n.canonical()
	if n.base == "json" { // on MariaDB, JSON is declared as a LONGTEXT with a constraint
		return c.kind == columnar.JSON
	}

	sameCharacters := n.collation == "" || own.charset() == n.charset() || substituted
	return c.kind != columnar.JSON && own.String() == n.String() && sameCharacters && !mayMergeKeys
}

// mayMergeKeys reports whether the column is in the primary key, and its collation may treat two
// values as equal that are different in the type n. Two source rows could then become one.
func (c *column) mayMergeKeys(n nativeType) bool {
	// Most binary collations ignore trailing spaces, which a NO PAD collation does not.
	isStricter := c.exact() || strings.HasSuffix(c.collation, "_bin") && !n.isNoPadKey()
	return c.primary && n.collation != "" && c.collation != "" && c.collation != n.collation && !isStricter
}

// holding returns a type that holds the column's values and those of wanted, and that keeps
// different keys apart. longer is as for nativeType.holding.
func (c *column) holding(wanted nativeType) (both nativeType, longer bool) {
	own := c.declaredType().canonical()
	if c.kind == columnar.JSON {
		own = nativeType{base: "json"}
	}

	both, longer = own.holding(wanted.canonical())
	if c.mayMergeKeys(wanted) && both.collation != "" {
		both.collation = both.charset() + "_bin"
		longer = false
		if wanted.isNoPadKey() {
			both.collation = exactMySQL // definitionOf finds MariaDB's equivalent
			both.key = true
		}
	}
	return both, longer
}

// fit compares the column's type with the type that a new column would get. The result is zero if
// there is nothing to change: the types agree, the column is generated, or its type cannot be
// parsed.
func (c *column) fit(wanted nativeType) features.Fit {
	if c.hasType(wanted) || c.generated || c.declaredType().base == "" {
		return features.Fit{}
	}
	both, longer := c.holding(wanted)
	return features.Fit{Wanted: wanted.String(), Holds: c.hasType(both), Longer: longer}
}
