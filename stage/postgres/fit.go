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

// builtIn is a built-in type, with one spelling for each.
type builtIn struct {
	base        string // as in pg_type
	size, scale int    // its modifiers; size is unlimited if it has none
	array       bool
}

const (
	unlimited        = 1 << 30
	maxTimePrecision = 6
	maxNumeric       = 1000 // digits that a numeric can declare
)

var (
	modifiers = regexp.MustCompile(`\((\d+)(?:,(-?\d+))?\)`)
	baseNames = map[string]string{
		"boolean": "bool", "smallint": "int2", "integer": "int4", "bigint": "int8", "real": "float4", "double precision": "float8",
		"character varying": "varchar", "character": "bpchar", "bit varying": "varbit", "json": "jsonb",
		"time without time zone": "time", "time with time zone": "timetz",
		"timestamp without time zone": "timestamp", "timestamp with time zone": "timestamptz",
	}
	// dateTypes lists types of which each holds the earlier ones.
	dateTypes = []string{"date", "timestamp", "timestamptz"}
)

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

func (t builtIn) number() (_ columnar.Type, ok bool) {
	n := columnar.Type{Kind: kinds[t.base]}
	if n.Kind == columnar.Decimal {
		n.Precision, n.Scale = t.size, t.scale
	}
	return n, slices.Contains([]string{"int2", "int4", "int8", "float4", "float8", "numeric"}, t.base)
}

// holding returns a type that holds every value of t and of wanted, which is t if that does. longer
// reports whether it only has a higher limit than t.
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
	case t.base == wanted.base && t.base != "bpchar" && t.base != "bit": // those are padded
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

func (t builtIn) widenedNumber(own, other columnar.Type) builtIn {
	n, ok := widen.Number(own, other)
	if !ok || n.Precision > maxNumeric {
		return builtIn{base: "numeric", size: unlimited, array: t.array}
	}
	both := parseBuiltIn(sqlType(n))
	both.array = t.array
	return both
}

// builtInType returns the column's type. For one of the user's, such as a domain or an enum, it returns
// the type of its values.
func (c column) builtInType() (t builtIn, custom bool) {
	t = parseBuiltIn(c.declared)
	declaresBase := t.base == c.base || c.base == "json"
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

// fit compares the column with a new one.
func (c column) fit(source columnar.Column) features.Fit {
	own, custom := c.builtInType()
	wanted := parseBuiltIn(createdType(source))
	both, longer := own.widenedFor(wanted)
	customTypeSuffices := custom && both == own
	if own == wanted || customTypeSuffices || c.generated {
		return features.Fit{}
	}
	return features.Fit{Wanted: createdType(source), Holds: both == own, Longer: longer}
}

// retype returns the clause that converts the column to a type.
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
	case to.isText() || own.base != to.base:
		return clause + " USING " + name + "::" + to.String()
	}
	return clause
}
