// Package duckdb is the source of a SQL job whose query the pipeline cannot evaluate, such as a
// join. It copies the job's declared tables, called inputs, to temporary Parquet files, runs the
// DuckDB CLI over them in a sandbox, and reads the result from another Parquet file.
//
// Start at snapshot.Open in duckdb.go, which takes those steps. A table reads an input or the result
// through the ordinary source connectors, and a conversion turns the result's columns into the job's.
// check.go validates a query without reading data. For inputs that declare no columns, infer.go and
// comparisons.go guard against inferred types that would make the query's result wrong.
package duckdb
