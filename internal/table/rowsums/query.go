package rowsums

import (
	"context"
	"fmt"
	"strings"
)

// Dialect writes the SQL of one family of servers.
type Dialect interface {
	// bucket returns an expression for a hash of the key, from 0 to maxBuckets-1.
	bucket(key []Column) string
	// hash returns an expression for the 64-bit hash of a row, which is never NULL.
	hash(salt int64, columns []Column) string
	// isChosen returns the condition that flags has a 1 at the offset in the expression index.
	isChosen(flags, index string) string
	// subquery returns a query as an item of FROM, for a query that groups its rows.
	subquery(query string) string
}

// Column is a column that is hashed.
type Column struct {
	Name string
	Form Form
}

// Form says how the values of a column become bytes. Each Dialect has its own forms.
type Form struct {
	template  string // an expression, with %[1]s for the column
	isInteger bool
}

// Query sums the rows of a table. The queries of two tables may differ only in the names of columns.
type Query struct {
	Dialect Dialect
	Salt    int64    // random, and not negative
	Columns []Column // the key comes first
	Key     int      // the number of key columns; 0 if there is no key
}

// key returns the columns that choose a row's bucket.
func (q Query) key() []Column {
	if q.Key == 0 {
		return q.Columns
	}
	return q.Columns[:q.Key]
}

// SQL returns the statement whose result Parse reads. selectFrom must return a statement that selects
// some expressions from the table.
func (q Query) SQL(selectFrom func(expressions ...string) string) string {
	hashes := selectFrom(q.Dialect.bucket(q.key())+" AS bucket", q.Dialect.hash(q.Salt, q.Columns)+" AS row_hash")

	// The number of buckets is the largest power of two that leaves bucketRows to each.
	buckets := fmt.Sprintf("CAST(least(%d, power(2, floor(log(2, greatest(1, sum(count(*)) OVER () / %d))))) AS decimal(9))", maxBuckets, bucketRows)
	sums := "SELECT bucket, " + buckets + " AS buckets, count(*) AS row_count, sum(row_hash) AS hash_sum FROM " +
		q.Dialect.subquery(hashes) + " hashes GROUP BY bucket"

	return "SELECT mod(bucket, buckets), buckets, sum(row_count), sum(hash_sum) FROM (" + sums + ") sums GROUP BY 1, 2"
}

// Scan runs the query on the rows of from, which is a FROM clause with any conditions. scan must call visit
// for each row of a statement's result.
func (q Query) Scan(ctx context.Context, from string, scan func(ctx context.Context, sql string, visit func(row [][]byte) error) error) (Sums, error) {
	sql := q.SQL(func(expressions ...string) string { return "SELECT " + strings.Join(expressions, ", ") + from })

	var result [][]string
	err := scan(ctx, sql, func(row [][]byte) error {
		result = append(result, []string{string(row[0]), string(row[1]), string(row[2]), string(row[3])})
		return nil
	})
	if err != nil {
		return Sums{}, err
	}
	return Parse(result)
}

// Condition returns the SQL condition for the rows of a selection.
func (q Query) Condition(s Selection) string {
	var flags strings.Builder
	for _, chosen := range s.chosen {
		if chosen {
			flags.WriteByte('1')
		} else {
			flags.WriteByte('0')
		}
	}
	return q.Dialect.isChosen(flags.String(), fmt.Sprintf("(%s & %d)", q.Dialect.bucket(q.key()), len(s.chosen)-1))
}

// quote returns a name between two marks, with those in it doubled.
func quote(name, mark string) string { return mark + strings.ReplaceAll(name, mark, mark+mark) + mark }
