package config

import (
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/manual"
)

// DefaultsKey is a setting that existing jobs have, and that nothing writes or recommends.
const DefaultsKey = "defaults"

// JobKeys lists every job file setting. Flags, variables, help, docs/reference/job-file.md
// and docs/job.schema.json are generated from it. Sink flags apply to the first sink.
//
// To add a setting, decode it in pipeline/job, add it here and run TestPages in package cli with -update.
// Types, defaults and choices come from the decoder. Formats and backends describe their own
// options.
func JobKeys() []Option {
	return []Option{
		{"name", "", "Job name, which status, history and forget use (default: the job file's name)"},
		{DefaultsKey, "", "Accepts only 2, and has no effect"},
		{"report", FileOnly, "What a successful run prints: brief leaves the guarantee and the protocol's steps to --verbose and --json"},
		{"owns", FileOnly, "Earlier names of this job, after you have renamed it. forget and --overwrite may then delete the exports made under those names, even from another source. --owns adds to the list"},
		{"guarantee", "", "Delivery guarantee that the job requires; the run fails before it writes if a destination cannot provide it"},
		{"mirror", "", "Replicate all tables of a PostgreSQL, MySQL or MariaDB database with change data capture (CDC); plan shows the settings that this implies"},
		{"source", FileOnly, "Data to export"},
		{"sinks", FileOnly, "Destinations. A run commits to all of them together, with a two-phase commit"},
		{"checkpoint", FileOnly, "Size of a checkpoint, the unit of work that an interrupted run need not repeat. A checkpoint ends, and a new output file starts, when any of its limits is reached"},
		{"vars", FileOnly, "Template variables: {day: 2026-11-30} defines {day}, as does --var day=2026-11-30"},
		{"source.path", "from", "Source: a file, directory, glob or URL (repeat it for several), a database URL, env:NAME for a URL in a variable, or - for stdin"},
		{"source.table", "from-table", "Database table or view to export"},
		{"source.tables", "from-tables", "Tables to export from one snapshot, as patterns such as 'public.*'; repeat it or use commas, and put {table} in the destination (default: all, if the destination has {table} or is a database without a table)"},
		{"source.exclude_tables", "exclude-tables", "Tables to leave out of --from-tables, such as '*.tmp_*'"},
		{"source.skip_work_tables", FileOnly, "Leave out a table such as _orders_gho or _orders_old beside orders, as gh-ost and pt-online-schema-change create them, unless the job already has it or source.tables spells out its name. A mirror sets this"},
		{"source.query", "query", "SQL query to export; template variables such as {key} become bound parameters"},
		{"source.accept_row_security", "accept-row-security", "Accept that PostgreSQL's row-level security hides some rows from the role, at the source or at a destination. A job that replaces rows then removes those that the source hides, and keeps those that the destination hides"},
		{"source.command", "from-command", "Shell command whose output is exported if it exits with status 0; a list in a job file runs without a shell"},
		{"source.format", "from-format", "Source format (default: from the file extension, and csv for a pipe or command)"},
		{"source.encoding", "encoding", "Encoding of a text source, such as windows-1252 (default: UTF-8, or as a byte order mark says)"},
		{"source.compression", "compression", "Compression of a text source whose extension does not show it; for the output, see --output-compression"},
		{"source.download_to", FileOnly, "Durable local directory that keeps a copy of each downloaded file. Set it if an SFTP server deletes a file once it has been read; implies incremental: files"},
		{"source.archive_to", "archive-to", "Move each exported file to this directory, on the source's own store, after the commit; needs incremental files or a key"},
		{"source.failed_to", "failed-to", "With incremental files, move each bad file to this directory, on the source's own store, and export the others; the job exits with code 4 while the directory has a file"},
		{"source.pgp", FileOnly, "Decrypt every file with OpenPGP"},
		{"source.pgp.decrypt_with", FileOnly, "Your private keys: paths or env:NAME"},
		{"source.pgp.signed_by", FileOnly, "Public keys of the senders; each file must be signed by one of them"},
		{"source.pgp.key_passphrase", FileOnly, "Passphrases of the private keys: env:NAME or file:/path"},
		{"source.pgp.legacy_algorithms", FileOnly, "Accept DSA, ElGamal, 1024-bit RSA and SHA-1"},
		{"source.detect", FileOnly, "Detect the CSV dialect, such as the delimiter, and the columns in name=value directories (default: true, unless the job's previous export had detection off)"},
		{"source.hive_partitioning", "hive-partitioning", "Read directories such as dt=2026-11-30 in the source's paths as columns (default: true for a new job)"},
		{"unmasked", FileOnly, "New columns that hold no masked values, although they have appeared where a column in EXCLUDE or REPLACE has moved or is gone"},
		{"on_schema_change", "", "Schema evolution: add accepts new columns; extend also wider types; evolve also missing columns; follow also drops and retypes columns, copying a table again if needed. Unless it is set, a table that you created is altered only as a mirror. Cassandra allows only fail"},
		{"source.columns", "columns", "Column names with optional types, such as id,amount:decimal(18,2)! where ! means NOT NULL"},
		{"source.types", "type", "Type of one column, such as zip:string, 'day:date format=%d.%m.%Y' or 'ts:timestamp cast=lossy'; repeat it for several, and the others are still inferred"},
		{"source.type_map", FileOnly, "Types for all columns of a source type, in every table, such as {numeric: \"decimal(38,9)\", uuid: string} (default: decimal(38,9) for a numeric without a precision, in Iceberg and in files other than CSV)"},
		{"source.column_names", FileOnly, "Style of the column names: snake_case turns Order ID and orderId into order_id"},
		{"source.keep_spelling", FileOnly, "From text to text, write each column that no expression changes as the source spells it"},
		{"source.columns.0.name", FileOnly, "Column name"},
		{"source.columns.0.type", FileOnly, "Column type; see " + manual.Types},
		{"source.columns.0.required", FileOnly, "Reject NULL values"},
		{"source.columns.0.from", FileOnly, "Name of the column in the source, if different"},
		{"source.columns.0.format", FileOnly, "Format of a date, time or timestamp in a CSV or JSON source, such as %d.%m.%Y"},
		{"source.columns.0.decimal", FileOnly, "Decimal separator of this column in a CSV or JSON source: a point or a comma"},
		{"source.columns.0.thousands", FileOnly, "Thousands separator of this column in a CSV or JSON source"},
		{"source.columns.0.zone", FileOnly, "Time zone of the local times in a timestamptz column of a CSV or JSON source, such as Europe/Berlin"},
		{"source.columns.0.cast", FileOnly, "How a Parquet or database column is converted to the declared type: safe allows only conversions that fit every value, exact allows any but rejects a value that does not fit, and lossy also rounds. For CSV and JSON, only lossy applies"},
		{"source.columns.0.value", FileOnly, "Fill a column that the source lacks with this value. It may use template variables such as {key}, and {file}, {path} and {row} for the origin of each row"},
		{"source.consistency", FileOnly, "How PostgreSQL or MySQL tables are read. snapshot reads all rows as of one moment, and starts over after a crash. range reads ranges of the primary key at different moments, so an interrupted export can resume"},
		{"source.zero_dates", "zero-dates", "Action for the date 0000-00-00 in a database: null exports it as NULL; keep works only if the destination is a MySQL table or the column is a string"},
		{"source.sample_rows", "sample-rows", "Number of rows to read for inferring the columns and their types"},
		{"where", "", "Export only the rows that satisfy this SQL condition, such as \"amount > 0\""},
		{"select", "", "Output columns as a SQL select list, such as \"id, CAST(ts AS DATE) AS day\" (default: all)"},
		{"source.split_bytes", "", "Split source files larger than this, such as 256MiB, so that several subtasks can read one file (default: based on the number of subtasks)"},
		{"sinks.0.to", "to", "Destination path or URL: a directory, a single file such as orders.csv, a database, a topic, env:NAME, or - for stdout"},
		{"sinks.0.table", "table", "Table to load, if the destination is a database (default: the source's table, or the name of a single source file without digits, in snake_case)"},
		{"sinks.0.mode", "mode", "How to load a table: append adds rows, replace swaps all rows atomically, upsert inserts, updates and deletes by primary key"},
		{"sinks.0.primary_key", "primary-key", "Primary key for an upsert or a new SQL table, such as region,id (default for an upsert: the source table's)"},
		{"sinks.0.delete_missing", "delete-missing", "With mode upsert, also delete the rows whose primary key is absent from this export"},
		{"sinks.0.on_cascade", FileOnly, "What a load does if its deletes or key changes would change rows of another table: fail before any change, or allow that"},
		{"sinks.0.version_column", "version-column", "With mode upsert, do not overwrite a row of the table whose value in this column, such as updated_at, is higher than the new row's; implies queue"},
		{"sinks.0.queue", "queue", "With mode upsert, wait for other runs that write to the table, and then write. Without it, a run stops if a run that began later has already written there. Set it for jobs that write different rows of one table"},
		{"sinks.0.replace_where", "replace-where", "Replace only the table's rows that match this condition, such as \"day = {key}\" or \"day(created_at) = {key} AND region = 'eu'\". With incremental files, \"src = {file}\" makes each file replace its own earlier rows"},
		{"sinks.0.create_table", "create-table", "Create the table or topic if it does not exist"},
		{"sinks.0.staging", "staging", "Directory or URL for the spool, the files in which rows wait until they are written to a table or topic (default: in the state directory). A local directory is also used for the job's temporary files"},
		{"sinks.0.format", "format", "Output format; json is one array, and ndjson an object per line (default: the source format, parquet for a database or workbook, and csv with --to -)"},
		{"sinks.0.compression", "output-compression", "Compression of the output files; snappy and lz4_raw are for Parquet only (default: zstd for Parquet, otherwise none or as a single file's extension says)"},
		{"sinks.0.layout", "layout", "How output appears: files publishes each file on its own, dir publishes the whole directory atomically, and file writes a single file, whatever its extension (default: file for a name with an extension, unless it is an existing directory, and otherwise files)"},
		{"sinks.0.marker", "marker", "Name of an empty file that is published last to tell readers that the export is complete, such as _SUCCESS or orders-{key}.done"},
		{"sinks.0.file_name", FileOnly, "Template for the names of the output files in a directory, such as ORDERS_{date}_{part:4}.dat. {part} is a sequence number that continues across runs"},
		{"sinks.0.first_part", FileOnly, "Lowest number for {part}, to continue an existing sequence"},
		{"sinks.0.pgp", FileOnly, "Encrypt every file with OpenPGP"},
		{"sinks.0.pgp.encrypt_to", FileOnly, "Public keys of the recipients: paths or env:NAME"},
		{"sinks.0.pgp.sign_with", FileOnly, "Your private key, to sign each file"},
		{"sinks.0.pgp.decrypt_with", FileOnly, "Private key of one recipient, so that clinkctl verify can decrypt the files and check their rows"},
		{"sinks.0.pgp.key_passphrase", FileOnly, "Passphrases of the private keys: env:NAME or file:/path"},
		{"sinks.0.pgp.legacy_algorithms", FileOnly, "Accept DSA, ElGamal and 1024-bit RSA"},
		{"sinks.0.manifest_to", FileOnly, "Directory for manifests, the JSON files that list each run's output (default: the destination)"},
		{"sinks.0.metadata_to", FileOnly, "Durable directory for clinkctl's own files, if the destination must hold only data: the manifests, and the commit records that show which keys are exported (default: the destination)"},
		{"sinks.0.metadata_options", FileOnly, "Connection options for the storage of metadata_to, such as endpoint and profile (default: the destination's options, if it is the same kind of storage)"},
		{"sinks.0.partition_by", "partition-by", "Columns for Hive partitioning, such as dt,region. year(ts), month(ts), date(ts) and hour(ts) use part of a time; Iceberg also takes bucket(16, id) and truncate(2, name)"},
		{"sinks.0.max_folders", "max-folders", "With partition_by, the number of partitions for which each subtask keeps a file open; more partitions than this can produce extra small files"},
		{"sinks.0.max_file_bytes", "max-file-bytes", "Maximum output file size, such as 256MiB (default: one file per checkpoint)"},
		{"sinks.0.replace", "replace", "Action if the destination is a single file that already exists: never fails; ours replaces the file atomically, provided that clinkctl wrote it (default: ours for a job without a key, if the destination allows it, and otherwise never)"},
		{"tables", FileOnly, "Settings for individual tables of source.tables. The first entry that matches a table overrides the job's settings for that table; a value of null turns a setting off"},
		{"tables.0.match", FileOnly, "Tables that the entry applies to, as names or patterns such as 'public.log_*'"},
		{"tables.0.columns", FileOnly, "Value of source.columns for these tables, in place of the job's"},
		{"tables.0.types", FileOnly, "Value of source.types for these tables, in place of the job's"},
		{"tables.0.where", FileOnly, "Row filter for these tables, in place of the job's where"},
		{"tables.0.select", FileOnly, "Select list for these tables, in place of the job's select"},
		{"tables.0.checks", FileOnly, "Checks for these tables, in place of the job's"},
		{"tables.0.cursor", FileOnly, "Cursor column for these tables; setting one makes the job incremental"},
		{"tables.0.lag", FileOnly, "Value of lag for these tables, in place of the job's"},
		{"tables.0.cursor_zone", FileOnly, "Value of cursor_zone for these tables, in place of the job's"},
		{"tables.0.start_from", FileOnly, "Value of start_from for these tables, in place of the job's"},
		{"tables.0.partition_by", FileOnly, "Value of partition_by for these tables, in each destination that can be partitioned"},
		{"tables.0.mode", FileOnly, "Value of mode for these tables, in each database or Iceberg destination; replace also turns off the job's cursor for them"},
		{"tables.0.primary_key", FileOnly, "Value of primary_key for these tables (default: the source table's)"},
		{"tables.0.delete_missing", FileOnly, "Value of delete_missing for these tables, in place of the job's"},
		{"tables.0.version_column", FileOnly, "Value of version_column for these tables, in place of the job's"},
		{"tables.0.replace_where", FileOnly, "Value of replace_where for these tables, in place of the job's"},
		{"subtasks", "", "Number of parallel writers, or auto for up to 4 if a PostgreSQL table is large. With --from-tables, or a mirror with commit: checkpoint, it is the number of database connections, and defaults to 4"},
		{"checkpoint.bytes", "", "Source bytes per checkpoint"},
		{"checkpoint.rows", "", "Rows per checkpoint (default: unlimited)"},
		{"checkpoint.interval", "", "Longest time per checkpoint, such as 1m (default: unlimited)"},
		{"commit", "", "When output becomes visible: run publishes everything at the end; checkpoint publishes after each checkpoint, or each step of a mirror's copy, so a failure leaves partial output"},
		{"incremental", "", "Export only what is new: files for new source files, cursor for new database rows, changes for change data capture (CDC) from PostgreSQL or MySQL, bookmark for a command that reports its own position"},
		{"create_slot", "", "Let a change data capture (CDC) job create its PostgreSQL replication slot and publication, and add new tables to the publication"},
		{"slot", "", "Name of a change data capture (CDC) job's replication slot and publication (default: clinkctl_DATABASE_JOB)"},
		{"publication", FileOnly, "Existing PostgreSQL publication for a change data capture (CDC) job to read; the job never alters it (default: the job has its own)"},
		{"on_log_gap", FileOnly, "Action if a mirror has missed changes, because its replication slot was dropped or the binlog was purged: fail exits with code 4; copy reads all tables again. If the source was in fact restored from a backup, copy deletes the newer rows from the mirror"},
		{"step_bytes", "", "Amount of changes that a change data capture (CDC) job reads before it commits and continues. With commit: checkpoint, it also copies tables in steps of this size"},
		{"set_replica_identity", FileOnly, "Let a change data capture (CDC) job run ALTER TABLE ... REPLICA IDENTITY FULL, so that PostgreSQL logs whole rows: true on the tables that need it, all on every table where that is safe. This locks each table for a moment"},
		{"keep_dropped_partitions", FileOnly, "If a change data capture (CDC) job writes change files and a partition is dropped or detached at the source, keep treating its rows as current. By default, the job copies the whole table again"},
		{"postpone_after", FileOnly, "How long a job of many tables keeps trying a locked table before it postpones the table, that is, goes on without it. A change data capture (CDC) job must later copy a postponed table again (default: 1h for a table that is copied in steps, otherwise 0s)"},
		{"cursor", "", "Watermark column that increases with each new row, such as id or created_at; each run exports the rows above the last value. Implies incremental: cursor"},
		{"lag", "", "Longest time from a row getting its cursor value to its commit, such as 5m; newer rows wait for a later run. auto is 5m for a time, and waits for open transactions for an ID"},
		{"cursor_zone", "", "Time zone of the values in a cursor column of a type without a zone, such as Europe/Berlin"},
		{"start_from", "", "Where an incremental job's first run starts: beginning; the last cursor value or bookmark that is already exported; or, for files, now or a modification time"},
		{"min_age", "", "With incremental files, leave a file for a later run if it was modified more recently than this, because it may still be being written"},
		{"on_changed_file", "", "Action for a source file that has changed since an incremental job exported it: fail exits with code 4, skip only warns, and export exports the whole file again and keeps its earlier rows"},
		{"on_pending", "", "Action for the job's interrupted runs that have not begun to commit: resume first finishes those with the same settings and the same key or an earlier date; abort discards them"},
		{"on_existing", FileOnly, "Action if a run could duplicate rows: it has no key or position yet and its destination has rows, or a new key reads a file that was exported there. fail exits with code 64, unless --overwrite asks to replace those rows. mode: append implies add"},
		{"on_source_change", "", "Action if you repeat a key that is already exported and its source has changed since. Nothing is exported in either case; fail exits with code 4"},
		{"on_early_key", FileOnly, "Action if the key selects a database's rows by a date that has not ended: fail exits with code 64, unless --overwrite is given; export is for a source that already has all rows of that date"},
		{"on_incomplete", FileOnly, "Action on every run while the job knows that exported data is missing or stale, as after a failed day or with a postponed table; fail exits with code 4"},
		{"on_empty", "", "Action if the source has no rows: skip writes no file, write writes an empty output, and both mark the key as exported; fail leaves the key unused. With mode replace, only write empties the table; set skip to confirm that the old rows should stay"},
		{"expect_rows", "", "Fail unless the source has exactly this many records, including rejected and filtered ones"},
		{"min_rows", "", "Fail if fewer rows than this would be exported"},
		{"checks", "check", "Publish nothing unless this SQL condition on count, sum, min, max or avg of the exported rows is true, such as 'count(*) >= 0.8 * previous_count'; repeat it for several. With many tables, it applies to each"},
		{"on_bad_row", "", "Action for a row that cannot be parsed or converted: fail aborts the run; reject writes the row to rejects_to and continues"},
		{"on_constraint", "", "Action for a row that violates a constraint of the destination table: fail aborts the run; reject writes the row to rejects_to and continues, and needs a job with one destination"},
		{"rejects_to", "", "Directory for the rows that on_bad_row or on_constraint rejects"},
		{"max_rejects", "", "Fail the run if it rejects more rows than this"},
		{"commit_wait", "", "How long to retry an unavailable destination during commit"},
		{"on_table_error", FileOnly, "Action if one table fails in a job of many: fail stops the run; postpone commits the other tables, exits with code 4 and tries the table again on each run. postpone needs on_schema_change: follow"},
		{"keep_definitions", FileOnly, "Create SQL tables with the indexes of their source tables. Between databases of the same family, also keep enums, collations, and json and extension types. Needs on_schema_change: follow"},
		{"yield_after", FileOnly, "If a migration such as ALTER TABLE at a PostgreSQL or MySQL source has waited this long for the export's locks, release them and start the export over (default: never)"},
		{"max_run", "", "Longest time that you expect a run to take; a longer run logs a warning. A run is refused if a destination would delete its unpublished files within max_run plus max_downtime plus one hour"},
		{"max_downtime", "", "Longest time that you expect to pass before an interrupted run is resumed; see max_run"},
		{"notify", FileOnly, "Webhooks to call when clinkctl run ends. They receive a JSON report, which contains no row values"},
		{"notify.failure", FileOnly, "URL, env:NAME or a list of these, to call unless the exit code is 0"},
		{"notify.success", FileOnly, "URL, env:NAME or a list of these, to call if the exit code is 0"},
		{"notify.body", FileOnly, "What to post: the full report or, with text, only a short summary for chat services"},
		StateOption(), LeaseOption(), GraceOption(), WorkersOption(),
	}
}

// JobOptions returns the job settings that have a flag.
func JobOptions() []Option {
	return append(slices.DeleteFunc(JobKeys(), func(o Option) bool { return o.Flag == FileOnly }),
		Option{"source.ndjson.records", "json-records", "Path of the array that holds the records in each JSON document, such as data or result.items"},
		Option{"source.xlsx.sheet", "sheet", "Sheet to read from an XLSX workbook (default: the only visible one with data)"},
		Option{"source.csv.delimiter", "delimiter", "Field delimiter of a CSV source, such as ';' or tab (default: detected)"},
		Option{"sinks.0.csv.delimiter", "output-delimiter", "Field delimiter of CSV output (default: a comma, or that of a CSV source if the job sets neither source.columns nor another output dialect; a detected one is kept only if records are copied without parsing)"},
		Option{"source.csv.skip", "skip", "Lines to skip above the header of a CSV source (default: detected)"},
		Option{"source.csv.header", NoHeaderFlag, "Read the first line of a CSV source as a record; --columns names the fields"},
		Option{"source.csv.skip_after_header", "skip-after-header", "Lines to skip below the header of a CSV source, such as an underline or units"},
		Option{"source.csv.skip_footer", "skip-footer", "Lines to skip at the end of each CSV file, including blank ones"},
		Option{"source.csv.repeated_headers", "repeated-headers", "Action for CSV records that equal the header (default: keep, with a warning)"},
		Option{"source.csv.trailing_delimiter", "trailing-delimiter", "Ignore a delimiter after the last field of a CSV line (default: detected)"},
		Option{"source.csv.mixed_line_ends", "mixed-line-ends", "End a CSV line at any CR outside quotes, as well as at LF and CRLF (default: detected)"},
		Option{"source.csv.dump", "dump", "Read a CSV source as the text output of PostgreSQL's COPY or of mysql --batch"},
		Option{"source.csv.null", "null", "Text that means NULL in a CSV source, such as NA; repeat it for several (default: an empty field)"})
}

// StateOption is the state location.
func StateOption() Option {
	return Option{"state", "", "Where to keep the journals that let runs resume: a directory, an s3://, gs:// or az:// URL, or sink for the destination, whose readers then see the job's SQL (default: ~/.local/state/clinkctl)"}
}

// LeaseOption is the lease on a run whose state is in an object store.
func LeaseOption() Option {
	return Option{"lease", "", "If the state is in an object store, how long a run's process may be silent before another process can take the run over (default: 1m)"}
}

// GraceOption is the time allowed for a clean stop.
func GraceOption() Option {
	return Option{"grace", "", "Time allowed for a clean stop after a signal or --timeout"}
}

// WorkersOption is the number of threads that parse and encode.
func WorkersOption() Option {
	return Option{"workers", "", "Threads for parsing and encoding; does not affect the output (default: one per core)"}
}
