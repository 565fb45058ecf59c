// Package parts keeps the counter behind {part} in file names. The counter is a log of notes (small
// immutable files) beside a directory's commit records:
//
//	.clinkctl/parts-<digest of the series>-<n>
//
// The notes are numbered from 1, created with put-if-absent and never deleted. A run stages its
// files under the next free part numbers, and reserves them with a note just before it creates its
// commit record. The numbers count as used if that record follows. Otherwise the next run fences
// the record's slot, so that the first run can never commit, and takes the same numbers. The last
// note alone therefore determines the next number.
//
// A run with {part} has one checkpoint, and always a commit record. Before staging, it reads the
// last note, and waits two seconds for that note's run to end before it fences that run. It takes
// the following numbers if that run has committed, or if its slot is at another sink. It repeats
// this just before it reserves. If the next number has changed, it aborts, and the command starts
// again.
//
// A series is a template without {key}, {run}, {date} and {part}, so another date format or padding
// continues the count. A command that loses its numbers to a concurrent run exits 5 after three
// restarts, or at once if it reads a pipe.
//
// Reserved numbers stay unused in two cases. A run without a key or position has committed but not
// published, and its state is lost. Or a run with several destinations has failed while it committed,
// and the next run lacks one of those destinations or has already taken higher numbers.
//
// Start reading at [Counter.Next] and [Counter.Reserve].
package parts
