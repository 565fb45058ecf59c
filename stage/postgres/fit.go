package postgres

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/widen"
)

// builtIn is a built-in PostgreSQL type in a normalized form, so that types can be compared with
// ==.
type builtIn struct {
	base        string // as in pg_type
	size, scale int    // as in numeric(size,scale) or varchar(size); size may be unlimited
	array       bool
}

const (
	unlimited        = 1 << 30 // the size of a type without modifiers
	maxTimePrecision = 6
	maxNumeric       = 1000 // digits that a numeric can declare
)

var (
	modifiers = regexp.MustCompile(`\((\d+)(?:,(-?\d+))?\)`)

	// baseNames maps SQL spellings to the names in pg_type. json counts as jsonb.
	baseNames = map[string]string{
		"boolean": "bool", "smallint": "int2", "integer": "int4", "bigint": "int8", "real": "float4", "double precision": "float8",
		"character varying": "varchar", "character": "bpchar", "bit varying": "varbit", "json": "jsonb",
		"time without time zone": "time", "time with time zone": "timetz",
		"timestamp without time zone": "timestamp", "timestamp with time zone": "timestamptz",
	}
	// dateTypes lists types of which each holds the earlier ones.
	dateTypes = []string{"date", "timestamp", "timestamptz"}
)

// parseBuiltIn parses a type as it is written in SQL, such as "character varying(40)[]".
func parseBuiltIn(text string) builtIn {
	t := builtIn{size: unlimited, array: strings.HasSuffix(text, "[]")}
	if m := modifiers.FindStringSubmatch(text); m != nil {
		t.size, t.scale = int(dbconn.Integer(m[1])), int(dbconn.Integer(m[2]))
	}

	t.base = strings.TrimRight(modifiers.ReplaceAllString(text, ""), "[]")
	if name, ok := baseNames[t.base]; ok {
		t.base = name
	}
	return t
}

// String returns the type as it is written in SQL.
func (t builtIn) String() string {
	text := t.base
	switch {
	case t.size == unlimited:
	case t.base == "numeric":
		text += fmt.Sprintf("(%d,%d)", t.size, t.scale)
	default:
		text += fmt.Sprintf("(%d)", t.size)
	}

	if t.array {
		text += "[]"
	}
	return text
}

func (t builtIn) isText() bool { return kinds[t.base] == columnar.String }

// number returns the equivalent columnar type of a numeric type. ok is false for any other type.
func (t builtIn) number() (_ columnar.Type, ok bool) {
	n := columnar.Type{Kind: kinds[t.base]}
	if n.Kind == columnar.Decimal {
		n.Precision, n.Scale = t.size, t.scale
	}
	return n, slices.Contains([]string{"int2", "int4", "int8", "float4", "float8", "numeric"}, t.base)
}

// widenedFor returns a type that holds every value of t and of wanted: t itself if it suffices, and
// text if nothing more specific does. longer reports whether the result differs from t only by a
// higher limit, as varchar(80) does from varchar(40). It is always false for numbers.
func (t builtIn) widenedFor(wanted builtIn) (both builtIn, longer bool) {
	text := builtIn{base: "text", size: unlimited, array: t.array && wanted.array}
	own, isNumber := t.number()
	other, wantsNumber := wanted.number()
	ownDate, wantedDate := slices.Index(dateTypes, t.base), slices.Index(dateTypes, wanted.base)

	switch {
	case wanted.base == "bytea" && !wanted.array: // no text holds every byte
		return wanted, false
	case t == wanted, t.isText() && t.size == unlimited && t.array == text.array:
		return t, false
	case t.array != wanted.array:
		return text, false
	case isNumber && wantsNumber:
		return t.widenedNumber(own, other), false
	case t.base == "varchar" && wanted.isText() && wanted.size <= t.size:
		return t, false
	case t.base == "varchar" && wanted.isText() && wanted.base != "bpchar":
		return wanted, true
	case t.base == wanted.base && strings.HasPrefix(t.base, "time") && t.size == maxTimePrecision:
		return t, false
	case t.base == wanted.base && t.base != "bpchar" && t.base != "bit": // these two are padded to their size
		both = t
		both.size = max(t.size, wanted.size)
		return both, both != t
	case 0 <= ownDate && ownDate < wantedDate:
		both = wanted
		if t.base != "date" {
			both.size = max(t.size, wanted.size)
		}
		return both, false
	case t.base == "timestamp" && wanted.base == "date":
		return t, false
	}
	return text, false
}

// widenedNumber returns a type that holds two numeric types, which is an unconstrained numeric if
// nothing narrower does. The result is an array if t is.
func (t builtIn) widenedNumber(own, other columnar.Type) builtIn {
	n, ok := widen.Number(own, other)
	if !ok || n.Precision > maxNumeric {
		return builtIn{base: "numeric", size: unlimited, array: t.array}
	}

	both := parseBuiltIn(sqlType(n))
	both.array = t.array
	return both
}

// builtInType returns the column's type. For a user-defined type, such as a domain or an enum, it
// returns the built-in type of its values, and custom is true.
func (c column) builtInType() (t builtIn, custom bool) {
	t = parseBuiltIn(c.declared)
	declaresBase := t.base == parseBuiltIn(c.base).base
	hasUnderlyingType := c.family == "text" || c.domain
	if declaresBase || !hasUnderlyingType {
		return t, false
	}

	t = parseBuiltIn(c.base)
	t.array = c.array
	if c.family == "text" {
		t.base = "text"
	}
	return t, true
}

// fit compares the column's type with the type that a new table would have for a source column. The
// zero result means that the column needs no change.
func (c column) fit(source columnar.Column) features.Fit {
	if source.Native.Definition != "" {
		return c.fitKept(source)
	}
	return c.fitMapped(source)
}

// fitMapped is fit for the built-in type that the source's type maps to.
func (c column) fitMapped(source columnar.Column) features.Fit {
	own, custom := c.builtInType()
	wanted := parseBuiltIn(createdType(source))
	both, longer := own.widenedFor(wanted)

	customTypeSuffices := custom && both == own
	if own == wanted || customTypeSuffices || c.generated {
		return features.Fit{}
	}
	return features.Fit{Wanted: createdType(source), Holds: both == own, Longer: longer}
}

// retypeFor returns the ALTER TABLE clause that gives the column a source column's type, or "" if it
// needs none. If widens is set, the new type also holds the present values.
func (c column) retypeFor(source columnar.Column, widens bool) string {
	if source.Native.Definition != "" {
		return c.retypeKept(source, widens)
	}

	own, _ := c.builtInType()
	to := parseBuiltIn(createdType(source))
	if widens {
		to, _ = own.widenedFor(to)
	}
	if to == own || c.fit(source).Wanted == "" {
		return ""
	}
	return c.retype(to)
}

// retype returns the ALTER TABLE clause that converts the column and its values to another type.
func (c column) retype(to builtIn) string {
	own, _ := c.builtInType()
	name := dbconn.QuotePostgres(c.name)
	clause := "ALTER COLUMN " + name + " TYPE " + to.String()

	switch {
	case to.isText() && own.array == to.array: // without a cast, a longer value is an error
		return clause + c.collation
	case to.base == "bytea" && !to.array:
		return clause + " USING convert_to(" + name + "::text, 'UTF8')"
	case own.base == "float4", own.base == "float8" && to.base == "numeric": // a plain cast would change the digits
		return clause + " USING " + name + "::text::" + to.String()
	case to.base == "timestamptz" && !own.isText() && !own.array && own.base != to.base:
		return clause + " USING " + name + "::timestamp AT TIME ZONE 'UTC'"
	case to.base == "timestamptz" && own.array && (own.base == "timestamp" || own.base == "date"):
		// USING allows no subquery over the elements, so each time in the array's text gets an offset.
		return clause + " USING regexp_replace(" + name + `::timestamp[]::text, ' [0-9]+:[0-9:.]+', E'\\&+00', 'g')::` + to.String()
	case to.isText() || own.base != to.base:
		return clause + " USING " + name + "::" + to.String()
	}
	return clause
}
