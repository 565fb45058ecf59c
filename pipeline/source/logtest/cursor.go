package logtest

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// Package sqldb follows a cursor with SQL. This file answers the few statements that it sends for an
// integer column, and fails on any other.

var (
	selectStatement = regexp.MustCompile(`^SELECT (.+?) FROM (\S+)(?: WHERE (.+?))?(?: GROUP BY (.+) HAVING count\(\*\) > 1)? LIMIT (\d+)$`)
	aggregate       = regexp.MustCompile(`^(min|max)\("(.+)"\)$`)
	comparison      = regexp.MustCompile(`^"(.+)" (=|>|>=|<=) (-?\d+)$`)
	nullTest        = regexp.MustCompile(`^(NOT \()?"(.+)" IS NULL$`)
)

func (s *session) Cursor(f sqldb.Field) sqldb.Cursor {
	name := dialect.Quote(f.Name)
	return sqldb.Cursor{Expression: name, Invalid: name + " IS NULL"}
}

func (s *session) Query(ctx context.Context, query string, _ ...string) (result dbconn.Result, _ error) {
	m := selectStatement.FindStringSubmatch(query)
	if m == nil {
		return result, sqldb.Refusef("logtest cannot run %s", query)
	}
	expression, groupBy, limit := m[1], m[4], m[5]
	relation := sqldb.Relation{Table: m[2], Filter: m[3]}
	_, name := relation.Name()
	var found []Row
	err := s.call(ctx, Call{Name: "query", Table: name}, func() (err error) {
		found, err = s.selectRows(relation)
		return err
	})
	if err != nil || limit == "0" {
		return result, err
	}
	if limit != "1" {
		return project(strings.Split(expression, ", "), found), nil
	}
	if groupBy != "" {
		found = repeated(found, strings.Split(groupBy, ", "), expression)
	}
	return dbconn.Result{Columns: []string{expression}, Rows: evaluate(expression, found)}, nil
}

// project returns some quoted columns of all rows.
func project(columns []string, rows []Row) dbconn.Result {
	result := dbconn.Result{Columns: columns}
	for _, row := range rows {
		var values []string
		for _, column := range columns {
			values = append(values, row[unquote(column)])
		}
		result.Rows = append(result.Rows, values)
	}
	return result
}

func unquote(name string) string { return strings.Trim(name, `"`) }

func integer(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64) // it is a literal, or a value of an integer column
	return n
}

func byColumn(name string) func(a, b Row) int {
	return func(a, b Row) int { return cmp.Compare(integer(a[name]), integer(b[name])) }
}

// evaluate returns the first row of a query that selects one expression.
func evaluate(expression string, rows []Row) [][]string {
	m := aggregate.FindStringSubmatch(expression)
	switch {
	case expression == "count(*)":
		return [][]string{{strconv.Itoa(len(rows))}}
	case len(rows) == 0:
		return nil
	case expression == "1":
		return [][]string{{"1"}}
	case m == nil:
		return [][]string{{rows[0][unquote(expression)]}}
	case m[1] == "min":
		return [][]string{{slices.MinFunc(rows, byColumn(m[2]))[m[2]]}}
	}
	return [][]string{{slices.MaxFunc(rows, byColumn(m[2]))[m[2]]}}
}

// repeated returns the rows that agree with an earlier one in some columns. 1 stands for the selected one.
func repeated(rows []Row, columns []string, selected string) (found []Row) {
	for i, name := range columns {
		if name == "1" {
			name = selected
		}
		columns[i] = unquote(name)
	}
	seen := map[string]bool{}
	for _, row := range rows {
		values := valuesOf(row, columns)
		if seen[values] {
			found = append(found, row)
		}
		seen[values] = true
	}
	return found
}

// selectRows returns the rows of a relation in the snapshot.
func (s *session) selectRows(r sqldb.Relation) ([]Row, error) {
	t, err := s.table(r)
	if err != nil {
		return nil, err
	}
	rows := t.clone().Rows
	for i, row := range rows {
		row[pageColumn] = strconv.Itoa(t.pages[i])
	}
	for text := range strings.SplitSeq(r.Filter, " AND ") {
		holds, err := parseCondition(strings.Trim(text, "()"))
		if err != nil {
			return nil, err
		}
		rows = slices.DeleteFunc(rows, func(row Row) bool { return !holds(row) })
	}
	if r.Order != "" {
		slices.SortStableFunc(rows, byColumn(unquote(r.Order)))
	}
	return rows, nil
}

func parseCondition(text string) (func(Row) bool, error) {
	if text == "" || text == "1 = 0" {
		return func(Row) bool { return text == "" }, nil
	}
	if m := nullTest.FindStringSubmatch(text); m != nil {
		negated := m[1] != ""
		return func(row Row) bool {
			_, present := row[m[2]]
			return present == negated
		}, nil
	}
	m := comparison.FindStringSubmatch(text)
	if m == nil {
		return nil, sqldb.Refusef("logtest cannot evaluate %s; use an integer cursor", text)
	}
	column, operator, bound := m[1], m[2], integer(m[3])
	return func(row Row) bool {
		value, present := row[column]
		return present && compares(integer(value), operator, bound)
	}, nil
}

func compares(value int64, operator string, bound int64) bool {
	switch operator {
	case "=":
		return value == bound
	case ">":
		return value > bound
	case ">=":
		return value >= bound
	}
	return value <= bound
}
