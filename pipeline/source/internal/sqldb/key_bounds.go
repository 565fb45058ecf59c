package sqldb

import (
	"fmt"
	"slices"
	"strings"
)

// KeyColumn is a column of a primary key whose values can bound a range.
type KeyColumn struct {
	Name string
	// Text is an expression for the column's exact value as text. Value is one that turns that text,
	// at its ?, back into a value that compares as the column does.
	Text, Value string
	// Valid is a condition for the rows whose value survives those conversions, or "" if all do.
	Valid string
}

// Key is the leading columns of a primary key. Rows that agree in all of them share a range.
type Key []KeyColumn

// Bound has one text for each column of a key, or is nil if a range is open at that side. The texts
// are bytes because they need not be UTF-8. Only the server ever compares them.
type Bound [][]byte

// BoundOf converts a row of the query of InKeyOrder.
func BoundOf(row []string) (b Bound) {
	for _, text := range row {
		b = append(b, []byte(text))
	}
	return b
}

func (k Key) names() (names []string) {
	for _, c := range k {
		names = append(names, c.Name)
	}
	return names
}

// Between restricts a table to the rows with low < key <= high.
func (k Key) Between(d Dialect, r Relation, low, high Bound) Relation {
	if low != nil {
		r = k.compare(d, r, ">", low)
	}
	if high != nil {
		r = k.compare(d, r, "<=", high)
	}
	return r
}

// compare restricts a table to the rows whose key relates to b as the operator says.
func (k Key) compare(d Dialect, r Relation, operator string, b Bound) Relation {
	r.Args = slices.Clone(r.Args)
	bind := func(i int) string {
		r.Args = append(r.Args, string(b[i]))
		if d == Postgres {
			return strings.Replace(k[i].Value, "?", fmt.Sprintf("$%d", len(r.Args)), 1)
		}
		return k[i].Value
	}

	if d == Postgres {
		var values []string
		for i := range k {
			values = append(values, bind(i))
		}
		return r.Where(fmt.Sprintf("(%s) %s (%s)", k.list(d), operator, strings.Join(values, ", ")))
	}

	// MySQL uses no index to compare rows, so write (a, b) <= (x, y) as a < x OR a = x AND (b <= y).
	var condition string
	last := len(k) - 1
	for i, c := range k[:last] {
		name := d.Quote(c.Name)
		condition += fmt.Sprintf("%s %s %s OR %[1]s = %[4]s AND (", name, operator[:1], bind(i), bind(i))
	}
	condition += fmt.Sprintf("%s %s %s", d.Quote(k[last].Name), operator, bind(last))
	return r.Where(condition + strings.Repeat(")", last))
}

// InKeyOrder returns a query for the bounds of a table's rows, the lowest first. limit, which may be
// empty, is a LIMIT clause. Only the rows that remain after it are converted to text.
func (k Key) InKeyOrder(d Dialect, r Relation, limit string) string {
	return k.selectBounds(d, r, "", limit)
}

// Highest returns a query for the highest bound among a table's rows.
func (k Key) Highest(d Dialect, r Relation) string { return k.selectBounds(d, r, " DESC", "LIMIT 1") }

// selectBounds returns a query for the bounds of the rows that a LIMIT clause leaves, once they are
// sorted in a direction.
func (k Key) selectBounds(d Dialect, r Relation, direction, limit string) string {
	var texts, order []string
	for _, c := range k {
		r = r.Where(c.Valid)
		texts = append(texts, c.Text)
		order = append(order, "q."+d.Quote(c.Name)) // a bare name would mean the text
	}

	keys := Relation{Query: r.Select(k.list(d)) + " ORDER BY " + strings.Join(k.sorted(d, direction), ", ") + " " + limit}
	return keys.Select(texts...) + " ORDER BY " + strings.Join(order, ", ")
}

// sorted returns the quoted names of the columns, each followed by a direction of ORDER BY.
func (k Key) sorted(d Dialect, direction string) (terms []string) {
	for _, c := range k {
		terms = append(terms, d.Quote(c.Name)+direction)
	}
	return terms
}

// list returns the quoted names of the columns, separated by commas.
func (k Key) list(d Dialect) string { return strings.Join(k.sorted(d, ""), ", ") }
