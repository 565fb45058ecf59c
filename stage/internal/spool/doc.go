// Package spool stages records in files, for sinks whose server cannot hold a prepared write.
//
// A [Dir] has one sink's spool files, either in a local directory or in shared staging, such as an
// object store, where every host can read them. Workers encode records into a [Buffer], a [Writer]
// appends the buffers to a file, and a [Reader] reads them back. Each file holds one artifact, which
// is one staged output of a run. The run's journal stores a handle with the file's digest, which is
// verified before any record is read, except by [Writer.Follow]. Start reading at [Dir.Create] and
// [Dir.Open].
//
// A file is a sequence of records, each preceded by its length as a big-endian uint32. The boundaries
// of the buffers leave no trace in it, so its digest does not depend on the number of workers. A
// local file is named
//
//	<run>.<digest of the sink's identity>.<attempt>.<artifact>
package spool
