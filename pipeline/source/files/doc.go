package files

// # Remote files
//
// Files on object stores, HDFS and SFTP are fetched before they are needed, which does not change the
// order of rows. Zip archives are not.
//
//   - Planning fetches the first 64 KiB of each file and the footer of a Parquet file, 16 files at a
//     time. It keeps 16 MiB of these for the export.
//   - Text files up to 4 MiB and Parquet files up to 2 MiB are fetched whole, 16 at a time, into
//     another 16 MiB. With several subtasks, the limit is 4 MiB divided by their number.
//   - Of larger Parquet files, the needed column chunks are fetched in concurrent requests of up to
//     4 MiB, except on SFTP. So is text of 16 MiB or more on object stores, in eight requests.
//     Subtasks share 32 MiB for that, but each gets at least 8 MiB.
//
// Fetching ahead does not hide a change to a file, because a run asks the server about its files at
// each checkpoint and before the commit.
//
// SFTP starts with one file at a time, because the server may delete each file that is read. Once a
// file has been read whole and still exists, up to 32 files of its directory are opened at once. That
// test needs a file of at most 1 MiB, or of any size in an incremental job.
//
// # Zip archives
//
// Entries have paths such as orders.zip!/eu/a.csv, and an incremental job tracks each as a file. The
// only entry of an archive is read whatever its extension. Every run reads the index of each archive,
// even if its entries have been exported. A Parquet entry is extracted each time it is opened.
//
// # Partition columns
//
// Columns come from a file's real path, after symbolic links are resolved. A relative path gets none
// from the working directory. Declared columns that omit a partition column drop it. See hive.go.
//
// # JSON layouts
//
// Objects that span or share lines are detected in the first 4 KiB, or by a first object of up to
// 16 MiB. With on_bad_row: reject, only the first object counts. In these layouts, a line number
// counts objects, and broken syntax can fail the run even if it rejects bad rows. Outside the array
// that the option records names, a document is checked only for closed strings and brackets.
//
// # Files without records
//
// The header of a file without records need not match the job's columns. It is checked like any other
// in these cases:
//
//   - It has none of the job's column names, or looks like values, and so could be a record.
//   - The job has a single column and blank lines follow the header, which could be NULLs.
//   - No file of the run has records, and the job is not incremental or has on_empty: write.
