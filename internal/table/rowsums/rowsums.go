// Package rowsums lets two servers of one family find the rows in which their tables may differ,
// without sending the others.
//
// Each server puts every row into a bucket by a hash of its key, and returns the number of rows and
// the sum of their hashes for each bucket. A bucket with the same number and sum on both servers has
// the same rows. The caller compares the rows of the other buckets, so sums never report a
// difference, and only have to be right when they agree:
//
//   - A row's hash has 64 bits, and covers a random salt, its key and its values. Hashes are added,
//     so equal ones do not cancel out. An accidental difference goes unnoticed with a probability of
//     about 2^-64, and the next comparison has another salt.
//   - Each value is hashed with its length, NULL has a mark of its own, and no collation takes
//     part. The bytes of a value are exact, and mean the same under any session settings.
//   - A row that a server cannot hash makes its bucket differ.
//   - Servers that disagree about a value's bytes or a key's bucket only make more buckets differ.
//
// A server sums into maxBuckets buckets, and then merges them until they have at least bucketRows
// rows on average. The result is thus small beside the table, without an estimate of its size. The
// number of buckets is a power of two, so that Compare can merge the finer result into the coarser.
// A table without a key is divided by all of its columns.
package rowsums

import (
	"context"
	"fmt"
	"math/big"
	"strconv"

	"github.com/clinkctl/clinkctl/columnar"
)

const (
	maxBuckets = 1 << 14 // their sums fit in the memory that servers give to a GROUP BY
	bucketRows = 512
)

// Source is a source table in a snapshot, whose server may be able to sum its rows.
type Source interface {
	// SummableColumns returns the server's types of the columns that the job exports unchanged, by
	// name. It returns none if the job filters the rows, or if the server cannot sum them.
	SummableColumns(ctx context.Context) (map[string]columnar.Native, error)

	// SumRows runs a query on the rows that a read would return. After a failure, the table can still
	// be read, unless the connection was lost.
	SumRows(ctx context.Context, q Query) (Sums, error)

	// Narrow makes later reads return only the pending changes and the rows that q has put into the
	// selection. A read fails if it finds another number of those rows.
	Narrow(q Query, s Selection)
}

// Sums is the result of a Query.
type Sums struct {
	buckets []bucket // none for an empty table
}

type bucket struct {
	rows int64
	sum  uint64 // modulo 2^64
}

// Parse reads the rows that Query.SQL has returned.
func Parse(result [][]string) (Sums, error) {
	var s Sums
	lowBits := new(big.Int).SetUint64(1<<64 - 1)
	for _, row := range result {
		index, indexErr := strconv.Atoi(row[0])
		buckets, bucketsErr := strconv.Atoi(row[1])
		rows, rowsErr := strconv.ParseInt(row[2], 10, 64)
		sum, isInteger := new(big.Int).SetString(row[3], 10)

		isNumeric := indexErr == nil && bucketsErr == nil && rowsErr == nil && isInteger
		if s.buckets == nil && buckets > 0 && maxBuckets%buckets == 0 {
			s.buckets = make([]bucket, buckets)
		}
		if !isNumeric || buckets != len(s.buckets) || index < 0 || index >= buckets {
			return Sums{}, fmt.Errorf("the server returned the invalid sum %q", row)
		}

		s.buckets[index].rows += rows
		s.buckets[index].sum += sum.And(sum, lowBits).Uint64()
	}
	return s, nil
}

// merged returns the sums in n buckets. n must divide their present number.
func (s Sums) merged(n int) []bucket {
	buckets := make([]bucket, n)
	for i, b := range s.buckets {
		buckets[i%n].rows += b.rows
		buckets[i%n].sum += b.sum
	}
	return buckets
}

// Selection is the rows of one table that are in some buckets.
type Selection struct {
	Rows   int64
	chosen []bool // by bucket
}

// Difference says which rows of two tables are left to compare.
type Difference struct {
	Equal          int64 // the number of rows that each table has in the other buckets
	Source, Mirror Selection
}

// Compare selects the buckets whose sums differ.
func Compare(source, mirror Sums) Difference {
	n := max(1, min(len(source.buckets), len(mirror.buckets)))
	differs := make([]bool, n)
	d := Difference{Source: Selection{chosen: differs}, Mirror: Selection{chosen: differs}}

	stored := mirror.merged(n)
	for i, expected := range source.merged(n) {
		if expected == stored[i] {
			d.Equal += expected.rows
			continue
		}
		differs[i] = true
		d.Source.Rows += expected.rows
		d.Mirror.Rows += stored[i].rows
	}
	return d
}
