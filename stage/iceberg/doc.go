//go:build !slim

// Package iceberg writes to an Apache Iceberg table, one snapshot per run.
//
// An artifact is the Parquet files of one checkpoint, staged by a file backend in the table's data
// directory. After the commit decision they are published there and added to the table. The same
// catalog commit sets a table property as the run's receipt, which outlives the snapshot.
//
// Commit records and manifests are in a directory outside the table, because table properties have no
// compare-and-set and orphan cleanup deletes unknown files inside it. The code calls the files in that
// directory notes. Each run stores a base note there before it commits. A replace or an upsert records
// in it which version of the table it has seen, so that a late commit cannot undo a newer one.
//
// Upserts start at upsert.go, and maintenance at maintain.go. intent.go explains how maintenance
// survives a crash.
//
// # Commit protocol
//
// Data files are staged invisibly in the table's data directory, and the commit decision is stored
// in metadata_to, in a directory named after the table's UUID. The files then get their final
// names. With vended credentials and in a table bucket, they get those while they are staged.
//
// One catalog commit adds the files and sets the receipt, the table property clinkctl.run.RUN. It
// requires main to be at the snapshot where the receipt was seen to be absent, so a late or
// repeated request fails. Whatever the reply, the sink reloads the table and looks for the receipt.
// It repeats the commit after a conflict or a gateway error, and obeys Retry-After. A commit that
// neither adds nor removes a file has no snapshot.
//
// Finally, the run's manifest is written to metadata_to. From then on it also counts as a receipt,
// so a commit keeps only the receipts of the 20 runs before it. The table's UUID identifies the
// destination, so orphan cleanup may delete the IDs of its directories at any time. If it deletes
// the files of an interrupted run, resume rebuilds them from the source.
//
// These table properties are stored too:
//
//   - clinkctl.metadata-to has the directory of the notes, which all later jobs use.
//   - clinkctl.table-set.DIGEST names the directory tables-DIGEST of a job of many tables. The
//     digest depends on the table template and on the catalog's name or warehouse. The directory is
//     in metadata_to, or else in _clinkctl of the namespace or, for {schema}.{table}, of the
//     warehouse.
//   - clinkctl.last-commit stands in for the expired snapshots of recent runs when a rollback is
//     detected.
//   - clinkctl.created-for=upsert turns on maintenance after runs.
//
// # Replaces
//
// A replace acts as if it had committed when its run started. What has been committed since, within
// its scope, decides the outcome:
//
//   - Appended rows stay.
//   - The rows of a compaction, or of a replace that started earlier, are replaced.
//   - The rows of a replace that started later, by the clients' clocks, stay, and the run leaves
//     out its own rows in those partitions. If that is all of them, its receipt says superseded.
//   - Another writer's delete or overwrite, a compaction after an append, a rollback, or expired
//     snapshots make the run too late to commit.
//
// The number of removed rows comes from metadata, so it still counts the rows that equality deletes
// had removed. Compaction waits for a replace that has staged files, except in a table bucket,
// where it cannot see them. A replace that converts a column is also too late if another writer has
// renamed that column, or appended rows that the new schema would misread. A dropped column is
// removed by a second catalog commit.
//
// # Upserts
//
// An upsert also stages each row's kind, primary key and partition, as .keys files in the data
// directory, or in metadata_to for a table bucket. The commit derives its position deletes from
// those and from the snapshot that it requires, so they are right after a conflict and in any later
// process. Above 100,000 rows or 4 MiB of keys, it uses temporary files of about 10 bytes per row
// plus the key.
//
// The last change of a key wins, and replaces all rows with that key, in any partition. An
// update_before is applied as a delete, and a checkpoint never ends directly after one. A truncate
// removes all of the table's files in the same commit.
//
// # Maintenance
//
// compact_plan.go has the thresholds of compaction. The size classes of small files are below 64
// KiB, below 512 KiB and so on, up to a quarter of max_file_bytes. Compaction does not sort. It
// skips a table with an unsupported type or partitioning, or with a data or metadata path outside
// its location. It also skips a data file that is not Parquet, is outside the data directory, or is
// older than an equality delete.
//
// Expiry keeps the snapshots that an unfinished run or the detection of a rollback may need, and
// ignores history.expire.max-ref-age-ms. One race remains, which a catalog cannot prevent: a branch
// or tag that is created on a snapshot during the very request that expires it. No file is deleted
// that is outside the table's location, is below a symbolic link, or has %, ? or # in its path.
//
// An incremental job also maintains the tables that had no new rows, once a day. The time of the
// last round is in the job's state, so a job that starts with an empty state does this on every
// run. Without maintenance, an append still merges manifests once there are
// commit.manifest.min-count-to-merge, unless merging is disabled or the table has had an
// unsupported partitioning.
//
// # Statistics
//
// Spark answers min, max and count from manifests, so a bound that would mislead it is left out. A
// string's bounds are cut to 64 bytes, except in the metrics mode full. There, and for binary
// columns, a file has no bounds if one would exceed 64 bytes. A float column has none in a file
// with a NaN. A UUID has none at all, not even in the Parquet footer, because Iceberg's Java
// library orders UUIDs differently from the specification.
package iceberg
