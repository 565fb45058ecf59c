// Package schema resolves a job's columns. A column's type comes from the first of these that has it:
// the job's declarations, the destination table, the job's history, and a sample of the source.
//
// It also alters destination tables, as package tablechange decides. A table is loosened before the run
// begins, and tightened between the run's rows and its manifests, so that any process that finishes the
// run does that too. Iceberg cannot convert stored values, so a replace changes the definition in its
// own commit (features.CommitRedefiner). A table may have been altered for a run that then failed, so
// origin.Written carries the previous columns.
//
// With keep_definitions, definitions.go asks a features.DefinitionKeeper which types the columns can
// keep, before they are compared.
//
// # Inference
//
// Text is typed by a sample, and inferred columns are nullable. Integers become int64, or
// decimal(38,0) if they are too large. Other numbers become decimals, or float64 if that keeps the
// digits of every value and they are evidently floats: one is -0.0, NaN or infinite, or has an
// exponent, or none has trailing zeros and one has 15 significant digits and 10 decimal places.
// Codes in CSV whose spelling a number would lose, such as 007, +7 and 12E3, stay strings, as does
// a column of only NULL. A time gets a nanosecond type if microseconds are too coarse.
//
// # Inferred columns in expressions
//
//   - A column that is NULL throughout the sample takes the type of the other operand. In
//     arithmetic, it is a DECIMAL(38,9) or a TIMESTAMP.
//   - A database's number that is exported as text is still compared exactly as a number. In
//     arithmetic, it is a DECIMAL(38,9).
//   - Comparisons and functions ignore the padding of PostgreSQL's char(n). If the column is
//     declared, functions in the select list see it.
//   - An inferred decimal's scale depends on the other rows, so || and concat drop its trailing
//     zeros, unless round has set the scale.
//   - A column of numbers or booleans that turns into text is not a schema change if the job uses
//     it only in TRY_CAST, or uses its integers only in a cast to text. It is read as text from
//     then on. With on_bad_row: reject, it keeps its type, and the odd rows are rejected.
package schema
