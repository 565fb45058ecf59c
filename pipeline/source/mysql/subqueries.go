package mysql

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// Queries that contain values cannot go in a script. But if each returns a single value, those of many
// tables can be the subqueries of one prepared statement.

// maxSubqueries bounds the tables that one statement opens.
const maxSubqueries = 60

// boundQuery is a query and its arguments.
type boundQuery struct {
	text       string
	args       []string
	isCombined bool // it consists of the subqueries of several tables
}

// errBusy means that a combined statement has met a lock, for which it must not wait while it holds
// those of its other tables.
var errBusy = errors.New("one of the tables is locked")

// subquery is a query with one column and at most one row, and its outcome.
type subquery[T any] struct {
	boundQuery

	answer T
	err    error
}

// askFunc runs a query with at most one row, and returns an answer for each of its columns.
type askFunc[T any] func(ctx context.Context, s boundQuery) ([]T, error)

// askCombined answers a subquery, in one statement with those of the same kind from other tables.
func askCombined[T any](ctx context.Context, kind, query string, args []string, ask askFunc[T]) (none T, _ error) {
	own := &subquery[T]{boundQuery: boundQuery{text: query, args: args}}
	err := sqldb.Together(ctx, kind, own, func(ctx context.Context, all []*subquery[T]) error {
		for group := range slices.Chunk(all, maxSubqueries) {
			if err := askGroup(ctx, group, ask); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return none, err
	}
	return own.answer, own.err
}

// askGroup gives each subquery its outcome. If their statement fails, it runs them one by one, so that
// the error reaches only its own table. It returns an error that has ended the session or its snapshot.
func askGroup[T any](ctx context.Context, group []*subquery[T], ask askFunc[T]) error {
	answers, err := ask(ctx, combine(group))

	switch {
	case err == nil:
		for i, q := range group {
			q.answer = answers[i]
		}
	case !isPartial(err):
		return err
	case len(group) == 1:
		group[0].err = err
	default:
		for single := range slices.Chunk(group, 1) {
			if err := askGroup(ctx, single, ask); err != nil {
				return err
			}
		}
	}
	return nil
}

// isPartial reports whether an error may concern only one subquery, and lets the others run. A deadlock
// does not, because it ends their snapshot.
func isPartial(err error) bool {
	if errors.Is(err, errBusy) || errors.Is(err, errIncomplete) {
		return true
	}
	return isStatementError(err) && errorNumber(err) != errDeadlock
}

// combine returns a statement that has a column for each subquery.
func combine[T any](group []*subquery[T]) boundQuery {
	if len(group) == 1 {
		return group[0].boundQuery
	}

	var columns, args []string
	for i, q := range group {
		columns = append(columns, fmt.Sprintf("(%s) AS c%d", q.text, i))
		args = append(args, q.args...)
	}
	return boundQuery{text: "SELECT " + strings.Join(columns, ", "), args: args, isCombined: true}
}

// firstRow returns a result's first row, or a row of empty values if it has none.
func firstRow(r dbconn.Result) []string {
	if r.Empty() {
		return make([]string, len(r.Columns))
	}
	return r.Rows[0]
}

// QueryValue implements sqldb.ValueQuerier.
func (db *database) QueryValue(ctx context.Context, query string, args ...string) (string, error) {
	return askCombined(ctx, "value", query, args, func(ctx context.Context, s boundQuery) ([]string, error) {
		rows, err := db.Query(ctx, s.text, s.args...)
		return firstRow(rows), err
	})
}
