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
//
// # Changes in text sources
//
// Under evolve and extend, any row of a file can widen or add a column; see one_pass.go. A later
// value that fits keeps the sampled type, so 1.0 among integers is exported as 1. JSON with nested
// or mixed values always gets the types of the whole source, although it is read only once if its
// destinations are files and the sample shows the type of every field.
//
// A new column that is all NULL has no evident type, so evolve leaves it out of a table or Parquet
// file until it has values, unless the job has where or select, or lists the column. extend keeps
// such a column. The same deferral applies to a new field of a struct.
//
// With on_bad_row: reject, a column keeps its type, and the rows that do not fit are rejected. It
// counts as changed only if more than 10 values and most of the sample do not fit.
//
// With select, the source's types are inferred instead of taken from the destination table. A
// column that select only passes on to a text column is still read as text. An empty source has no
// rows to infer from, so no table is created for it.
//
// # Changes in a directory
//
// Data that merely shows less does not change a directory's columns: an empty source, a column that
// is all NULL, only integers in a decimal column, or only numbers in a string column. For Parquet,
// an inferred decimal gets a precision of 18 or 38, and a scale of 4, 9 or 20, because its type
// cannot change later.
//
// Without an earlier run in the state, the columns come from the job's latest manifest. If it has
// none, a job that writes Parquet is compared with the latest manifest of another job; see
// compareWithManifest. A job of one table without a key or position knows its earlier columns only
// from its state. If that is lost, follow leaves a column that the source has dropped.
//
// # Kept types
//
// With keep_definitions, a column gets the usual type if the job declares or computes it, or also
// uses it in an expression. json becomes jsonb in a primary key. A change to or from a kept type
// causes a copy, during which the column is text. A changed collation follows at the next copy, and
// causes one only if the old collation was nondeterministic.
//
// An enum is created in its source's schema if the table keeps its schema too, and otherwise in the
// table's. A column falls back to text if the destination has an enum of that name with its labels
// in another order, or one that is not the job's and lacks a label.
package schema
