// Package transform applies a job's filter and select list to batches, a column at a time.
//
// # Semantics
//
// Results and their types are those of DuckDB. INT * INT is an INT, and the product of two declared
// decimals of up to 18 digits has at most 18. % and // by zero fail the row. NaN equals itself and
// is greater than every number. A string literal takes the type of the other operand. LIKE has no
// default escape character, and ->> has the precedence of ||.
//
// A cast rounds ties away from zero, but from a float to an integer it rounds them to even. CAST(a
// / b AS DECIMAL(p,s)) is the exact quotient, rounded. A cast from text accepts the forms of CSV
// files, and also surrounding spaces, 1_000, yes, 2026/1/5 and times without seconds. An expression
// fails a row only if the row needs its value, and the select list is evaluated after the filter.
//
// # Differences from DuckDB
//
//   - A CAST to text writes floats, times, timestamps and decimals such as DECIMAL(2,2) as the CSV
//     output does: 2 and 0.50. || and concat use DuckDB's forms: 2.0 and .50.
//   - A cast from a float to a decimal rounds the float's shortest text, so 1.005 becomes 1.01.
//   - A cast from nanoseconds cuts the extra digits off. A cast between text and BLOB reads no
//     escapes. Casts of lists and structs round ties to even.
//   - A literal is not cut to fit the other operand's type, so a date is less than 10:00 on that
//     day.
//   - Where DuckDB's result is a HUGEINT, it is a DECIMAL(38,0) here.
//   - power returns the nearest float. DuckDB uses the platform's C library, whose last digit can
//     differ.
//   - JSON with NaN, infinity or a trailing comma fails the row.
//   - Building or parsing a time outside the years 1 to 9999 fails the row. So does strptime of
//     epoch, infinity or an offset with seconds. try_strptime gives NULL for these.
//   - These are refused: a subscript of text, JSON or a map; ->, and JSON paths with wildcards or
//     pointers; nanoseconds in timezone, epoch_ms and to_json; and maps and blobs in to_json.
package transform
