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
// Start reading at [Counter.Next] and [Counter.Reserve].
package parts
