package csv

// # Dialect detection
//
// Each file or pipe is detected separately, from its first 1,000 records within 64 KiB. Further files
// that look ordinary are sampled for only 4 KiB. The end of a larger file is sampled too if the file
// is local, uncompressed and UTF-8. An option that the job sets is never detected.
//
//   - The delimiter is the comma, semicolon, tab or | that gives every record the same number of
//     fields. A first line such as Excel's "sep=;" names it, and so does a control character in
//     the header. A doubled delimiter only causes a warning.
//   - Up to 50 non-blank lines are skipped as a title if the line below them names the declared
//     columns, follows a blank line or a comment, or has numbers or dates below it.
//   - Lines of only spaces are skipped. Lines of only delimiters are rows of NULLs, unless the file
//     has a title, or ends with several such lines, has at least three columns, and has one column
//     with a value in every other record.
//   - 2,5 has a decimal comma unless other values have a decimal point, or every comma could separate
//     thousands.
//   - A header in single quotes makes ' the quote, and \" makes the backslash the escape.
//   - Among mixed line endings, a lone CR ends a line only if the header ends in one, or if that gives
//     every record the right number of fields.
//   - An empty last field is ignored if every record has one, and the header has none or no name for it.
//   - Fields are trimmed if the header has a space after every delimiter.
//
// tsv.go has the rules for quotes in tab-separated files. Totals and notes are never dropped, but
// footer.go and totals.go refuse a total among the last four rows, a sampled subtotal, and up to 50
// lines of notes.
//
// A first line that has a number, date or similar value could be a record, so it is an error until
// the job declares its columns or sets header. After the first field, years and two or more periods
// such as 202401 are accepted as names.
//
// # Passthrough
//
// Records are copied if the source and the sink have the same dialect, and the job sets neither
// columns nor sample_rows. An option that changes records turns that off: invalid_utf8: replace,
// dump, column_names, or the sink's line_ending, quoting, encoding or timestamp_format. So does the
// tab that is detected in a .tsv file, unless the job sets the source's format or delimiter.
//
// Parsed output inherits the dialect options that the job sets on a CSV source, unless it declares
// the columns or gives the sink a dialect. It does not inherit a delimiter that was only detected.
//
// A record that consists of \. is quoted even in passthrough; see end_marker.go. Quoting cannot
// protect such a line inside a multi-line value, on which \copy in psql 15 fails. The record
// also stays unquoted if the source is read as lines.
