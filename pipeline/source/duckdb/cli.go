package duckdb

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source/stream"
	"github.com/clinkctl/clinkctl/runstate"
)

const (
	program    = "duckdb"
	resultFile = "result.parquet"
)

// inputFile returns the name of the temporary file with the rows of the query's input i.
func inputFile(i int) string { return fmt.Sprintf("input%d.parquet", i) }

// sandbox returns the statements that confine DuckDB to dir, or to memory if dir is "".
func sandbox(dir string) string {
	files := "SET temp_directory = '';"
	if dir != "" {
		files = fmt.Sprintf("SET temp_directory = %s; SET allowed_directories = [%s];",
			sqlparse.QuoteString(dir+"/spill"), sqlparse.QuoteString(dir+"/"))
	}
	return "SET autoinstall_known_extensions = false; SET autoload_known_extensions = false; SET errors_as_json = true;\n" +
		files + "\nSET enable_external_access = false; SET lock_configuration = true;\n"
}

// invoke runs a script in the DuckDB CLI. It returns the output, which is a JSON array per query,
// even if the script fails. A failure that a value has caused is a *format.DataError.
func invoke(ctx context.Context, script string) ([]byte, error) {
	var stdout, stderr bytes.Buffer
	cmd := stream.CommandContext(ctx, program, "-batch", "-bail", "-init", os.DevNull, "-json")
	cmd.Env = append(os.Environ(), "TZ=UTC")
	cmd.Stdin = strings.NewReader(script)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr

	err := stream.RunAttached(cmd)
	out := stdout.Bytes()
	if err == nil || ctx.Err() != nil {
		return out, context.Cause(ctx)
	}

	// DuckDB reports an error as a JSON object, which may follow other text.
	var exception struct {
		Type    string `json:"exception_type"`
		Message string `json:"exception_message"`
	}
	report := stderr.Bytes()[max(0, bytes.IndexByte(stderr.Bytes(), '{')):]
	decodeErr := json.NewDecoder(bytes.NewReader(report)).Decode(&exception)
	switch {
	case decodeErr != nil:
		return out, fmt.Errorf("run duckdb: %w: %.500s", err, oneLine(stderr.String()))
	case slices.Contains([]string{"Conversion", "Out of Range", "Invalid Input", "Divide by Zero", "Decimal"}, exception.Type):
		return out, &format.DataError{File: "DuckDB", Offset: format.Unplaced, Reason: advice.Plain(oneLine(exception.Message))}
	}
	return out, fmt.Errorf("DuckDB: %s error: %s", exception.Type, oneLine(exception.Message))
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// columnList returns a comma-separated list of columns. form is a format string that receives each
// column's quoted name and SQL type.
func columnList(columns []runstate.Column, form string) string {
	var list []string
	for _, c := range columns {
		column, _ := plan.ParseColumn(c) // the job decoder has checked the column
		list = append(list, fmt.Sprintf(form, sqlparse.QuoteName(c.Name), sqlparse.TypeName(column.Type)))
	}
	return strings.Join(list, ", ")
}

// execute runs the query over the input files in dir, and writes the result file there. columns is
// the number of the query's columns. written is the select list for the file, which refers to those
// columns by positionName.
func execute(ctx context.Context, p plan.Plan, columns int, written, dir string) error {
	const cast = "CAST(%[1]s AS %[2]s) AS %[1]s"
	q, invalid := sqlparse.ParseQuery(p.Source.Query)
	if invalid != nil {
		return invalid
	}

	// Each input becomes a view of its file, with the declared types.
	script := sandbox(dir) + defineGetenv(p.Source.Query, func(name string) string { return p.Env[name] })
	for i, in := range p.Inputs {
		script += fmt.Sprintf("CREATE VIEW %s AS SELECT %s FROM read_parquet(%s, hive_partitioning = false);\n",
			sqlparse.QuoteName(in.Name), columnList(in.Columns, cast), sqlparse.QuoteString(path.Join(dir, inputFile(i))))
	}

	query, _ := q.Bind(p.Vars)
	names := make([]string, columns)
	for i := range names {
		names[i] = positionName(i)
	}
	_, err := invoke(ctx, script+fmt.Sprintf("COPY (SELECT %s FROM (%s) AS result(%s)) TO %s (FORMAT parquet);\n",
		written, query, strings.Join(names, ", "), sqlparse.QuoteString(path.Join(dir, resultFile))))
	if err == nil || ctx.Err() != nil || !callsGetenv(p) {
		return err
	}

	// DuckDB's message could quote a secret from the environment.
	const hidden = "the query failed, and DuckDB's message is not shown because of getenv"
	const fix = "to see it, preview the job with a literal in place of getenv"
	if _, data := errors.AsType[*format.DataError](err); data {
		return &format.DataError{File: "DuckDB", Offset: format.Unplaced, Reason: advice.Plain(hidden), Advice: advice.Plain(fix)}
	}
	return errors.New(hidden + "; " + fix)
}

// callsGetenv reports whether the query reads environment variables, which may be secrets.
func callsGetenv(p plan.Plan) bool {
	names, _ := sqlparse.EnvNames(p.Source.Query)
	return names != nil
}

// defineGetenv returns the statements that replace DuckDB's getenv, which the sandbox disables, with one
// that has only the variables that the query names.
func defineGetenv(query string, value func(name string) string) string {
	names, _ := sqlparse.EnvNames(query) // the query was validated with the job
	if names == nil {
		return ""
	}

	var cases string
	for _, name := range names {
		cases += fmt.Sprintf(" WHEN %s THEN decode(unhex('%x'))", sqlparse.QuoteString(name), value(name))
	}
	return "CREATE TEMP MACRO getenv(name) AS CASE name" + cases + " END;\n"
}
