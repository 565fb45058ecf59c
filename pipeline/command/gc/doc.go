// Package gc removes the invisible files and old journals that runs leave behind.
//
// Staged files, uploads, prepared transactions and spools are removed once their run has ended or
// can no longer commit. Probes and half-written notes precede any journal, so they are removed when
// they are a day old. Base plans go when no journal refers to them, and finished Temporal records
// with the journals. A mirror's records go with --prune, once the run that followed them is older
// than both --keep-journals and one hour. Those of the last run stay, and so do the manifests and
// receipts of the run that last wrote to each table.
//
// # Journals that stay
//
// A rerun without a key, forget and status --check must behave the same after gc. Whatever their
// age, it therefore keeps the journals of:
//
//   - The job's latest run, its latest successful run, and its latest commit to each set of
//     destinations. For a template such as dt={key}, those are the commits to the last two directories.
//   - Each export of files without a key, until its output is deleted. Only the journal keeps that
//     source from being exported again.
//   - Each key whose commit record at the destination is missing or may expire.
//   - Each partial export, and each run whose manifest or destination has disappeared.
//   - The other runs of an export whose journal stays: those with the same key, or of the same chain.
//   - In an object store, each run of which the destination records neither a commit nor an abort,
//     because only the journal stops a stalled process from continuing it.
//
// Once its journal is gone, repeating a key still exports nothing, but fails if the source files are
// gone. In an object store, --prune cuts a journal's objects to a few bytes instead of deleting
// them, because their existence is what keeps a stalled process from appending.
//
// # Requests in an object store
//
// gc and forget list the journals and all directories of a template, and read only the records
// whose listed version is not in <state>/<job>/cache/records. They store that cache with --yes, and
// it can be deleted at any time. Without it, they make about four reads for each key.
package gc
