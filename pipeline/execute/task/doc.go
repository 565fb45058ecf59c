// Package task is the data path: it reads source ranges, encodes their rows and stages them at the
// sinks as units. It knows nothing of journals, locks or decisions, and never publishes.
//
// The work is divided as follows:
//
//   - A subtask reads the source ranges of one [Assignment], in order.
//   - A unit is what a subtask stages for one checkpoint: the ranges that it has read, and their
//     files at every sink. Each unit is passed to Config.Emit once it is durable.
//   - A part is the share of a unit that one worker decodes and encodes. Workers run concurrently,
//     but their parts are appended in source order.
//   - A block is what a source's reader returns at a time. A [Decoder] turns it into a batch of
//     rows, applies the filter and the select list, and rejects bad records.
//
// In a changelog, each row has a kind, and an update is a pair of an update_before and an
// update_after. pairs.go and extend.go keep the halves of such a pair together.
//
// If the plan has checks, aggregate.go computes their aggregates for each unit.
//
// Start reading at [Run] in task.go, and continue with subtask.go, worker.go and unit.go. [Replay]
// stages a unit again to rebuild lost files, and [Preview] encodes rows without staging them.
//
// # Memory and speed
//
// A source is read in blocks of about 256 KiB of whole records. The output does not depend on the
// number of workers. Each worker holds the source of one part: at most row_group_bytes for Parquet,
// or a few MiB for text. A single worker holds one block. The formats and sources add these
// techniques:
//
//   - CSV is scanned 32 bytes at a time, and values are parsed by column. Unusual input takes a
//     slower path.
//   - Parquet encodings are chosen per column, and pages that do not shrink stay uncompressed. Text
//     is compressed in parallel, as separate frames.
//   - The first pages of a large Parquet row group are decompressed on up to four cores, whatever
//     the number of workers. A filter's columns are decoded first, and the others only for the rows
//     that pass.
//   - Beyond four partitions, package regroup sorts rows by partition in runs of 4 MiB, which spill
//     to disk.
//   - Values keep their binary form between PostgreSQL tables.
package task
