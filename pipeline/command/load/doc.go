// Package load implements `clinkctl load`, which hands each committed export of files to a user's
// command, at least once and in order. Package loaders stores the progress.
//
// A call lists the manifests and the loader's notes, and reads only the manifests that have no note. If
// any remain, it takes the lease and lists both again. A listing is not atomic, and may show an export
// without the one before it. So the call loads the second listing's exports only up to the last one that
// the first listing had, whose predecessors the second must include.
//
// For each export, it records which runs the export replaces and that it is being handed over. It then
// runs the command for each table, and records the export as settled. A crash in between repeats one
// command, which is why the command must record the run with its rows.
//
// # Replaced runs
//
// The command must delete the rows of every run that it may have received and that the export replaces.
// The manifest names only the runs whose files the export has deleted, so replaces.go adds:
//
//   - The runs that those have replaced, as the loader recorded when it met them.
//   - The runs that were replaced by one that the loader never saw. The note that an overwrite leaves for
//     each run names its successor.
//   - The earlier runs of the export's series, whose files may have been deleted in some other way. A series
//     is one key in one directory, one incremental job, or one single file without a key or position.
package load
