// Package publish implements the second phase of the two-phase commit for every backend: it checks
// that the staged output covers the source, records the decision, publishes each artifact and
// writes the manifests. Nothing else in clinkctl publishes.
//
// # Evidence
//
// A reply to a request proves nothing. Each file is inspected, and is in one of these states:
//
//   - Staged: it is complete and invisible. It is published or aborted.
//   - Published: it is ours by inode, size and time, by token, or by size and digest. It is synced
//     and journaled as finished.
//   - Gone: the staging area and the destination both confirm its absence. It is read again or,
//     after the decision, rebuilt.
//   - Foreign: another file has its name. That is exit 4, and the other file is never touched.
//   - Unknown: there is no answer, or the destination has a different ID, as an unmounted volume
//     does. It stays pending, with exit 3.
//
// A rebuilt file can have other bytes than the lost one. The mark is never rewritten, so a note holds
// the new handle, and the manifest describes that (restage.go).
//
// # Keys
//
// A mark is a commit record. It holds the run's journal so far and its manifests, so any process
// can finish the run from it. Each key has a sequence of numbered slots per set of sinks, which is
// stored at the sink whose ID sorts first. A run records the first free slot in its begun record,
// and can commit only by creating that slot with put-if-absent. A run that loses its slot aborts,
// and then finishes the winner's run or starts again. A run that follows a mark first makes sure
// that the mark's run has ended.
//
// slot.go lists what a slot can hold. Only a retraction (retract.go) changes a slot, and only a
// mirror's oldest slots are ever deleted (pruned.go). Before a run aborts, it fills its slot with a
// tombstone if a stalled process or a delayed request could still create the mark.
//
// A run with several sinks claims its key at each (claim.go). If a claim names a slot at a sink
// that the job lacks, the run exits 64, because clinkctl never opens an address that it has found
// in a claim. Keys that were committed without claims are indexed once per directory (index.go). A
// sink with neither marks nor manifests, which is possible with manifest_to, cannot be indexed. A
// lost .clinkctl/id is restored from the slots.
//
// Two runs are the same export if their sinks have the same IDs and their plans differ at most in
// tuning, such as sampling, row group sizes, encodings, the success marker, file_name, replace and
// timeouts.
//
// With on_existing: fail, all runs without a key share one sequence per set of sinks. Such a run
// checks its destinations after the last commit has ended, and can commit only in the next slot.
//
// An overwrite lists the files of the runs that it supersedes. After publishing its own, it notes
// each old run as forgotten and replaced by this one, deletes its manifest and files, and then
// writes the new manifest. A process that finds its own run noted ends it without publishing. A
// table with replace_where removes the old rows in the new run's own commit.
//
// # Many tables
//
// A run of many tables has one journal and one mark. Each of the job's sinks is a root, which
// receives no rows, and has one member for each table.
//
//   - The key's slots are named after the roots and stored there, so tables can come and go. A root
//     in a directory has an identity for each path template. Only roots get next and done notes.
//   - A run with a key also claims it at the members (members.go). No overwrite of a single table
//     passes such a claim.
//   - An empty table stages an empty artifact, which no range stands for. A process that finds a
//     run without it aborts the run.
//   - Before the decision, a database's root loads its appended and replaced members in one
//     transaction, with a receipt for each (joint.go). After the decision, upserts are applied, and
//     then that transaction commits or is replayed.
//   - Members get their manifests after every artifact is published, and the root gets its own
//     last. Only that one is journaled and in the mark.
//   - An overwrite supersedes every earlier commit of the key, at the members that it has. It
//     removes the root's manifest first.
//
// # Stored names
//
// A directory has the following. A table or topic stores its notes as rows or records.
//
//	[col=value/]sub<N>-<run>-<checkpoint>[-<part>].<ext>   published files
//	_manifest-<run>.json
//	.clinkctl/id                            128 random bits
//	.clinkctl/key-<digest>[-<slot>].json    a slot
//	.clinkctl/base-<digest>-<id>            a base plan; see package runstate
//	.clinkctl/keys-indexed                  see index.go
//	.clinkctl/next-<digest>, done-<run>     see trace.go
//	.clinkctl/restaged-<digest>.json        the handle of a rebuilt file; see restage.go
//	.clinkctl/forget-<run>.json, forgotten-<run>    see package retention
//	.clinkctl/parts-<digest>-<n>            see package parts
//	.clinkctl/files-<run>, index-<job>-<n>  see package history, which also has the notes of tables
//
// A slot has format 1 for a mark, 2 for a tombstone or claim, and 3 for a tombstone that names a
// successor (move.go). A manifest has format 1, or 2 if it lists one checkpoint of an export. Index
// notes, position lists and forget notes have format 1.
package publish
