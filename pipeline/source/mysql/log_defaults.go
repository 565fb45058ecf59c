package mysql

import (
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/sink/features"
)

// The catalog does not show what a new column holds in the earlier rows, because its default may have
// changed since. This file reads that from the statement, for the constants that the server stores as
// they are written.

// columnDefault is the DEFAULT in a column's definition.
type columnDefault struct {
	text         string
	isString     bool
	isExpression bool // it is in parentheses
	isImplicit   bool // there is none, and the column is NOT NULL
}

// parseDefault reports false unless a column's definition leaves one constant in the existing rows.
func parseDefault(definition tokens, on server) (d columnDefault, ok bool) {
	definition = slices.DeleteFunc(slices.Clone(definition), func(t token) bool { return t.is("INVISIBLE") })
	column := parseColumn(definition, "", on)
	if column.base == "" || column.autoIncrement || definition.containsAny("UNIQUE", "REFERENCES") {
		return d, false
	}
	if !definition.skipPast("DEFAULT") {
		return columnDefault{isImplicit: true}, column.notNull
	}

	d.isExpression = definition.accept("(")
	d.text, d.isString = definition.constant()
	if d.isExpression && !definition.accept(")") {
		return d, false
	}

	// Anything else could continue the expression.
	hasEnded := len(definition) == 0 || definition.accept("NOT", "NULL") ||
		definition.acceptAny("NULL", "COMMENT", "AFTER", "FIRST", "CHECK", "COLLATE")
	return d, hasEnded && !definition.contains("DEFAULT")
}

// constant consumes a string or a number, and returns its text. For anything else, it returns a text
// that is not a number.
func (ts *tokens) constant() (text string, isString bool) {
	switch t := ts.next(); {
	case t.quoted:
		return "", false
	case t.is("'"):
		return t.literal, true
	case t.is("FALSE"):
		return "0", false
	case t.is("TRUE"):
		return "1", false
	case t.is("b"):
		return map[string]string{"0": "0", "1": "1"}[ts.next().literal], false
	case t.is("-"):
		text = "-" + ts.next().text
	default:
		text = t.text
	}

	if ts.accept(".") {
		text += "." + ts.next().text
	}
	return text, false
}

var (
	decimalConstant  = regexp.MustCompile(`^(-?(?:0|[1-9]\d*))(?:\.(\d+))?$`)
	dateConstant     = regexp.MustCompile(`^\d{4}-\d\d-\d\d$`)
	datetimeConstant = regexp.MustCompile(`^(\d{4}-\d\d-\d\d \d\d:\d\d:\d\d)(?:\.(\d+))?$`)
)

// storedAs returns the default as a query returns it from a column of the given type. It reports false
// if the server may have converted it.
func (d columnDefault) storedAs(c columnType, on server) (string, bool) {
	const shortestText = 63 // characters that a TINYTEXT holds in any character set

	// Other strings depend on the client's character set, or lose their trailing spaces.
	isPlain := d.isString && features.IsPlain(d.text) && !strings.Contains(d.text, `\`)
	isNumber := c.bound() > 0 || c.base == "double" && c.size == 0

	switch {
	case c.zerofill:
		return "", false
	case d.isImplicit && isNumber:
		return withScale(decimalConstant, "0", c.scale)
	case d.isImplicit:
		return "", c.isText()
	case c.isText() && c.largeSize() > 0: // outside strict mode, MySQL ignores a default that is no expression
		return d.text, isPlain && len(d.text) <= shortestText && (d.isExpression || on.isMariaDB())
	case c.base == "json":
		return d.text, d.isExpression && (d.text == "{}" || d.text == "[]")
	case d.isExpression: // the server does not check that it fits
		return "", false
	case c.base == "double":
		return d.text, isNumber && decimalConstant.MatchString(d.text)
	case isNumber:
		return withScale(decimalConstant, d.text, c.scale)
	case c.base == "datetime":
		return withScale(datetimeConstant, d.text, c.scale)
	case c.base == "date":
		return d.text, dateConstant.MatchString(d.text)
	case c.base == "enum":
		return d.text, isPlain && slices.Contains(c.labels, d.text)
	}
	return d.text, isPlain && c.isText()
}

// withScale pads the fraction of a constant, and reports false if it would have to be rounded. The
// pattern's groups are the parts before and after the point.
func withScale(pattern *regexp.Regexp, text string, scale int64) (string, bool) {
	match := pattern.FindStringSubmatch(text)
	if match == nil {
		return "", false
	}

	fraction := strings.TrimRight(match[2], "0")
	padding := int(scale) - len(fraction)
	if padding < 0 {
		return "", false
	}
	return strings.TrimSuffix(match[1]+"."+fraction+strings.Repeat("0", padding), "."), true
}
