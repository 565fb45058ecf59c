package postgres

import (
	"context"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
)

// lookup is a small query of the catalog or the bookkeeping tables. It refers to its arguments as
// the text columns arg1, arg2 and so on, and not as parameters. The same lookup for many tables can
// thus be one statement, which joins the query with a row of arguments for each table.
type lookup struct {
	sql  string
	args []string
}

// lookupFunc runs a lookup. It is client.lookup, or the result of lookupOn.
type lookupFunc func(ctx context.Context, sql string, args ...string) (dbconn.Result, error)

// lookup runs a lookup, together with those of other tables. It must not lock the table.
func (c *client) lookup(ctx context.Context, sql string, args ...string) (dbconn.Result, error) {
	results, err := c.lookupAll(ctx, lookup{sql, args})
	if err != nil {
		return dbconn.Result{}, err
	}
	return results[0], nil
}

// lookupAll runs several lookups in one transaction.
func (c *client) lookupAll(ctx context.Context, lookups ...lookup) ([]dbconn.Result, error) {
	return combine(ctx, c, "", lookups, c.sendLookups)
}

// lockingLookup runs a lookup that locks its table, as pg_get_expr does. It gets a transaction of
// its own, so that one locked table does not fail the others.
func (c *client) lockingLookup(ctx context.Context, sql string, args ...string) (dbconn.Result, error) {
	joined := joinLookups([]lookup{{sql, args}})
	result, err := c.ask(ctx, joined.statement)
	if err != nil {
		return dbconn.Result{}, err
	}
	return joined.split(result)[0], nil
}

// lookupOn returns a lookupFunc that runs in a connection's open transaction.
func lookupOn(conn *pgconn.PgConn) lookupFunc {
	return func(ctx context.Context, sql string, args ...string) (dbconn.Result, error) {
		results, err := lookupAlike(ctx, conn, []lookup{{sql, args}})
		if err != nil {
			return dbconn.Result{}, err
		}
		return results[0], nil
	}
}

// lookupAlike runs lookups that have the same query on a connection.
func lookupAlike(ctx context.Context, conn *pgconn.PgConn, lookups []lookup) ([]dbconn.Result, error) {
	// The server overestimates the cost of catalog queries, and would spend seconds compiling them.
	joined := joinLookups(lookups)
	results, err := send(ctx, conn, statement{sql: "SELECT set_config('jit', 'off', true)"}, joined.statement)
	if err != nil {
		return nil, err
	}
	return joined.split(results[1]), nil
}

// sendLookups answers calls of lookupAll, with one script for all that have the same queries.
func (c *client) sendLookups(ctx context.Context, requests [][]lookup) []scriptResult {
	groups := groupBy(requests, func(lookups []lookup) (queries string) {
		for _, l := range lookups {
			queries += l.sql + ";"
		}
		return queries
	})

	results := make([]scriptResult, len(requests))
	sendGroup := batch.Bisect(c.sendAlike, mayConcernOneTable)
	batch.Each(ctx, len(groups), batch.Width, func(ctx context.Context, i int) {
		for j, result := range sendGroup(ctx, groups[i].items) {
			results[groups[i].indexes[j]] = result
		}
	})
	return results
}

// mayConcernOneTable reports whether a statement for many tables might succeed without some of them.
// A lock does not count, because such a statement only locks what the tables share.
func mayConcernOneTable(err error) bool {
	return isStatementError(err) && sqlState(err) != lockNotAvailable
}

// sendAlike answers calls of lookupAll that differ only in their arguments.
func (c *client) sendAlike(ctx context.Context, requests [][]lookup) ([][]dbconn.Result, error) {
	var s script
	var joins []joinedLookups
	for step := range requests[0] {
		var alike []lookup
		for _, lookups := range requests {
			alike = append(alike, lookups[step])
		}
		joins = append(joins, joinLookups(alike))
		s.statements = append(s.statements, joins[step].statement)
	}

	results, err := batch.Do(ctx, c.batchKey(""), s, c.sendScripts)
	if err != nil {
		return nil, err
	}

	answers := make([][]dbconn.Result, len(requests))
	for step, joined := range joins {
		for i, result := range joined.split(results[step]) {
			answers[i] = append(answers[i], result)
		}
	}
	return answers, nil
}

// joinedLookups is one statement for lookups that have the same query.
type joinedLookups struct {
	statement
	count    int
	distinct []group[lookup] // by their arguments. A row of the result starts with its group's number, from 1.
}

func joinLookups(lookups []lookup) joinedLookups {
	joined := joinedLookups{
		count:    len(lookups),
		distinct: groupBy(lookups, func(l lookup) string { return strings.Join(l.args, "\x00") }),
	}

	var parameters, names []string
	for i := range lookups[0].args {
		parameters = append(parameters, fmt.Sprint("$", i+1))
		names = append(names, fmt.Sprint("arg", i+1))
		joined.arrays = append(joined.arrays, textArray(joined.distinct, func(g group[lookup]) string { return g.items[0].args[i] }))
	}

	arguments := "(VALUES (1)) arguments (lookup_number)"
	if len(names) > 0 {
		arguments = fmt.Sprintf("unnest(%s) WITH ORDINALITY arguments (%s, lookup_number)", strings.Join(parameters, ", "), strings.Join(names, ", "))
	}

	// OFFSET 0 makes the server run the query once per row, as it would run alone.
	joined.sql = "SELECT lookup_number, answer.* FROM " + arguments + ", LATERAL (SELECT * FROM (" + lookups[0].sql + ") q OFFSET 0) answer"
	return joined
}

// split divides the statement's result among the lookups.
func (j joinedLookups) split(result dbconn.Result) []dbconn.Result {
	results := make([]dbconn.Result, j.count)
	for i := range results {
		results[i].Columns = result.Columns[1:]
	}

	for _, row := range result.Rows {
		for _, i := range j.distinct[dbconn.Integer(row[0])-1].indexes {
			results[i].Rows = append(results[i].Rows, row[1:])
		}
	}
	return results
}

// group is some items of a list, with their positions in it.
type group[T any] struct {
	items   []T
	indexes []int
}

// groupBy groups the items that have the same key, in the order in which they occur.
func groupBy[T any](items []T, keyOf func(T) string) (groups []group[T]) {
	numbers := map[string]int{}
	for i, item := range items {
		key := keyOf(item)
		if _, seen := numbers[key]; !seen {
			numbers[key] = len(groups)
			groups = append(groups, group[T]{})
		}

		g := &groups[numbers[key]]
		g.items = append(g.items, item)
		g.indexes = append(g.indexes, i)
	}
	return groups
}
