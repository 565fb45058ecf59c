// Package namenode has the logic that the HDFS backends share, whatever their protocol. A
// destination is a directory:
//
//	[col=value/]sub0-<run>-000001.parquet    published files, beside manifests and the user's own
//	.clinkctl/id                             128 random bits that identify the destination
//	.clinkctl/<run>/[col=value^]sub0-<run>-000001.a<attempt>-<random>/file    a staged file
//	.clinkctl/key-<digest>.json              notes, which only clinkctl reads
//	.clinkctl/tmp-<note>-<random>/file       a note that is being written
//
// An atomic directory, which the code calls a set, has the same layout as in package file.
//
//  1. Before a run, a probe checks checksums and listings, that a rename keeps the fileId and never
//     overwrites, and that creating a file does not create its parent.
//  2. Each file is staged in a new directory of its own.
//  3. HDFS closes an interrupted upload as if it were complete. A file is therefore journaled only
//     once it is closed, and its length and HDFS checksum match the data that was sent.
//  4. One atomic rename, which replaces nothing, publishes the file.
//
// A rename can take effect although its request has failed or timed out, so the backend then checks
// both paths. It identifies a file by its length, checksum and fileId, which HDFS never reuses. A
// rebuilt file is identified by the extended attribute user.clinkctl.origin.
//
// Aborting an upload deletes its directory, so a delayed request cannot bring the file back. A run
// deletes only its own staging directories.
package namenode
