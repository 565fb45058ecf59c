package duckdb

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/expr/transform"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

const checkTimeout = time.Minute

// check validates a job's query against its declared tables, without reading any data. If an input
// declares no columns, it only checks that DuckDB is installed.
func check(p plan.Plan) error {
	if slices.ContainsFunc(p.Inputs, func(in plan.Input) bool { return len(in.Columns) == 0 }) {
		_, err := exec.LookPath(program)
		return err
	}
	_, err := resultOf(p)
	return err
}

// resultOf returns the columns of the query's result, and checks that they fit the declared output
// columns, if there are any. Problems of the query are returned as *sqlparse.TokenError.
func resultOf(p plan.Plan) ([]resultColumn, error) {
	q, invalid := sqlparse.ParseQuery(p.Source.Query)
	if invalid != nil {
		return nil, &sqlparse.TokenError{Text: invalid.Text}
	}
	query, offsets := q.Bind(p.Vars)

	// at returns an error that points to the token at an offset in the query.
	at := func(offset int, text string, args ...any) error {
		next, _ := slices.BinarySearch(offsets, offset+1)
		return &sqlparse.TokenError{Token: max(next-1, 0), Text: fmt.Sprintf(text, args...)}
	}

	d, err := describe(p.Inputs, query)
	switch {
	case d.ErrorType == "permission":
		return nil, at(0, "the query may read only the tables that the job declares; add a CREATE TABLE for the file")
	case d.Error != "":
		offset, _ := strconv.Atoi(d.Position) // may be absent
		return nil, at(offset, "DuckDB: %.500s", oneLine(d.Error))
	case err != nil || p.Infer:
		return d.columns, err
	case len(d.columns) != len(p.Columns):
		return nil, at(0, "column count mismatch: the SELECT has %d and the table has %d (%.300s)",
			len(d.columns), len(p.Columns), columnList(p.Columns, "%[1]s"))
	}

	// The result's columns fill the declared columns by position.
	scope, err := p.Scope()
	errs := []error{err}
	for i, to := range scope.Columns {
		if problem := d.columns[i].check(to, q.Calls(transform.Rounds)); problem != "" {
			errs = append(errs, at(0, "column %s is %s, but %.80s %s", to.Name, sqlparse.TypeName(to.Type), d.columns[i].Name, problem))
		}
	}
	return d.columns, errors.Join(errs...)
}

// description is DuckDB's error about a query, or the columns of the result.
type description struct {
	Error     string `json:"error_message"`
	ErrorType string `json:"error_type"`
	Position  string `json:"position"`

	columns []resultColumn
}

// describe has DuckDB plan a query over empty tables with the inputs' columns. If the query is
// invalid, the description has the details, even if an error is returned too.
func describe(inputs []plan.Input, query string) (d description, err error) {
	// getenv returns a placeholder, because errors may quote its value.
	script := sandbox("") + defineGetenv(query, func(string) string { return "0" })
	for _, in := range inputs {
		script += fmt.Sprintf("CREATE TABLE %s (%s);\n", sqlparse.QuoteName(in.Name), columnList(in.Columns, "%s %s"))
	}
	script += fmt.Sprintf("SELECT json_serialize_plan(%s, skip_null := true, skip_empty := true, optimize := false)::VARCHAR AS plan;\n"+
		"SELECT * FROM (DESCRIBE SELECT * FROM (%s));\n", sqlparse.QuoteString(query), query)

	ctx, cancel := context.WithTimeoutCause(context.Background(), checkTimeout, errors.New("DuckDB did not finish checking the query; simplify it"))
	defer cancel()
	out, failed := invoke(ctx, script)

	// The script has two results: the plan, which holds any error about the query, and the columns.
	var rows [1]struct{ Plan string }
	results := json.NewDecoder(bytes.NewReader(out))
	err = results.Decode(&rows)
	if err == nil {
		err = cmp.Or(json.Unmarshal([]byte(nonFinite.Replace(rows[0].Plan)), &d), results.Decode(&d.columns))
	}
	if err != nil {
		err = fmt.Errorf("read DuckDB's query plan: %w; use DuckDB 1.5 or later", err)
	}
	return d, cmp.Or(failed, err)
}

// nonFinite removes the constants that make a serialized plan invalid JSON.
var nonFinite = strings.NewReplacer(":NaN", ":0", ":Infinity", ":0", ":-Infinity", ":0")
