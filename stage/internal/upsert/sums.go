package upsert

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/table/rowsums"
	"github.com/clinkctl/clinkctl/stage"
)

// Summer is a Table whose server can sum the hashes of its rows.
type Summer interface {
	// SumQuery returns the dialect and columns of a query for the table, given the source's type of
	// each of Columns.All. It reports false unless the table has those types.
	SumQuery(source []columnar.Native) (rowsums.Query, bool)

	// SumRows runs such a query on the rows that a scan would visit.
	SumRows(ctx context.Context, q rowsums.Query) (rowsums.Sums, error)

	// LimitScans makes Scan and ScanDigests visit only the rows that meet a condition, or all if it is "".
	LimitScans(condition string)
}

// CompareSums implements features.SumComparer.
func (m *Mirror) CompareSums(ctx context.Context, schema *columnar.Schema, ignored []string, source rowsums.Source) (stage.Comparison, error) {
	c, err := m.sink.newComparison(ctx, schema, ignored)
	if err != nil {
		return nil, err
	}

	narrowed, err := c.narrow(batch.Alone(ctx), source)
	if err == nil && !narrowed {
		err = c.scanAll(ctx)
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// narrow has both servers sum their rows, and restricts the comparison and its source to the buckets
// that differ. It reports false if all rows have to be compared instead.
func (c *comparison) narrow(ctx context.Context, source rowsums.Source) (bool, error) {
	table, canSum := c.table.(Summer)
	if !canSum {
		return false, nil
	}
	types, err := source.SummableColumns(ctx)
	if err != nil {
		return false, err
	}
	atSource, atMirror, canSum := c.sumQueries(table, types)
	if !canSum {
		return false, nil
	}

	// A failure at the mirror must not cancel the source's query, which would end its snapshot.
	var stored rowsums.Sums
	var mirrorErr error
	var summing sync.WaitGroup
	mirrorCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	summing.Go(func() { stored, mirrorErr = table.SumRows(mirrorCtx, atMirror) })
	expected, sourceErr := source.SumRows(ctx, atSource)
	if sourceErr != nil {
		cancel()
	}
	summing.Wait()

	// A server may lack a function, or limit a query. Any other fault also fails the comparison of all rows.
	if sourceErr != nil || mirrorErr != nil {
		return false, ctx.Err()
	}
	diff := rowsums.Compare(expected, stored)
	if diff.Equal == 0 && diff.Source.Rows+diff.Mirror.Rows > 0 {
		return false, nil
	}

	var scanned int64
	if diff.Mirror.Rows > 0 {
		table.LimitScans(atMirror.Condition(diff.Mirror))
		defer table.LimitScans("")
		if scanned, err = c.matcher.scan(ctx); err != nil {
			return false, err
		}
	}

	// If the table has changed since it was summed, start over.
	if scanned != diff.Mirror.Rows {
		c.matcher.close()
		c.matcher = c.newMatcher()
		return false, nil
	}

	c.matcher.skip(diff.Equal)
	source.Narrow(atSource, diff.Source)
	return true, nil
}

// sumQueries returns the queries for both servers. It reports false unless each compared column is
// among the source's types, and has that type in the table.
func (c *comparison) sumQueries(table Summer, types map[string]columnar.Native) (atSource, atMirror rowsums.Query, ok bool) {
	e := c.writer.encoding
	var natives []columnar.Native
	for _, f := range e.fields {
		native, isSummable := types[e.schema[f.Source].Name]
		if !isSummable {
			return atSource, atMirror, false
		}
		natives = append(natives, native)
	}

	atMirror, ok = table.SumQuery(natives)
	if !ok || len(natives) == 0 {
		return atSource, atMirror, false
	}
	atMirror.Key = len(e.Key)
	atMirror.Salt = rand.Int64()

	// The source may spell the names in another case.
	atSource = atMirror
	atSource.Columns = slices.Clone(atMirror.Columns)
	for i, f := range e.fields {
		atSource.Columns[i].Name = e.schema[f.Source].Name
	}
	return atSource, atMirror, true
}
