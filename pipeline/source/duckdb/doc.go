// Package duckdb is the source of a SQL job whose query the pipeline cannot evaluate, such as a
// join. It copies the job's declared tables, called inputs, to temporary Parquet files, runs the
// DuckDB CLI over them in a sandbox, and reads the result from another Parquet file.
//
// Start at snapshot.Open in duckdb.go, which takes those steps. A table reads an input or the result
// through the ordinary source connectors, and a conversion turns the result's columns into the job's.
// check.go validates a query without reading data. For inputs that declare no columns, infer.go and
// comparisons.go guard against inferred types that would make the query's result wrong.
//
// # Which queries run here
//
// Package job sends a query here if it has anything but one table and the pipeline's own
// expressions. It also does in these cases:
//
//   - The query computes values between tables that declare their columns, and has a cast whose
//     result differs between the two engines.
//   - It computes values between such tables, and the job adds a filter or select list, or has both
//     expect_rows and a filter. Those settings then apply to the query's result.
//   - It uses AT TIME ZONE, timezone, to_timestamp, epoch_ms, strptime, try_strptime, make_date,
//     last_day, chr, repeat, power, a list or JSON function, or len of a declared list. The
//     pipeline's own functions serve a job that is incremental or commits per checkpoint.
//
// # Failures
//
// If a key is repeated after an input file was rewritten with the same size, start and end, the run
// only warns, even with on_source_change: fail. If the query calls getenv, DuckDB's error message
// is withheld, because it could quote the secret. DuckDB is killed with this process, except on a
// system without /bin/sh.
package duckdb
