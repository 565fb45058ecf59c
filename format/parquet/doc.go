package parquet

// # Skipping row groups
//
// A filter that only compares columns with constants of their type skips the row groups that its
// statistics exclude, unless the source is a changelog or the job uses {row}. Skipping never hides an
// invalid value: a column is still read if its statistics cannot show that all values are valid.
// That applies to string columns, unless DuckDB or Polars wrote the file. See readskip.go, and
// readfilter.go for the remaining row groups.
//
// # Copying row groups
//
// From Parquet to Parquet, row groups are copied without decoding. Only page headers and checksums
// are verified. Key-value metadata that all source files share is kept, except ARROW:schema. Rows are
// encoded again if any of these holds:
//
//   - The sink has a Parquet option, partition_by or max_file_bytes.
//   - The job sets columns, checkpoint.rows or on_bad_row: reject, or column_names changes a name.
//   - Encoding may change a column's type, as for a millisecond or nanosecond time, a map or INT96.
//     The column would otherwise have one type in the runs that copy, and another in the others.
//   - The source files differ in a column's name, type or annotation.
//   - A row group is larger than checkpoint.bytes.
//   - There are more than 100 row groups, and they average less than 1 MiB.
//   - A file has pages or encodings that the default output lacks, or uses Brotli; see portable.go.
//   - A file has encrypted columns, or a writer with unreliable statistics: parquet-mr before 1.10,
//     parquet-cpp 1, an unnamed writer, or "clinkctl version 1" if the file contains NaN.
//
// # Decoding
//
// The delta encodings have decoders here because parquet-go's expand a whole page at once. A small page
// of DELTA_BYTE_ARRAY can stand for gigabytes, and these stop at the size of a batch.
//
// # Written files
//
// A row group has at most 1,048,576 rows. Compression is chosen for each page, and a page that would
// hardly shrink is stored as it is. Float statistics include nan_count. A column chunk that contains
// NaN has no minimum, maximum or column index, because readers disagree on how NaN sorts and could
// skip matching rows. Each file's magic bytes, footer, schema and counts are read back before it can
// be committed.
