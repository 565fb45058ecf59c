// Package retention implements forget, which deletes a job's old exports.
//
// # Which exports are kept
//
// Only a complete export counts toward a rule: one with rows, and a manifest with the outcome done
// at every destination. An unfinished run is never deleted. Each set of variable values is counted
// separately, and so is each table of an incremental job. If the rules keep n exports with a date in
// their key, the n with the latest dates are kept too, so that a backfill does not displace recent
// days. An export that is dated more than five minutes in the future is kept and not counted, and
// only forget --key deletes it.
//
// An export is the job's own if it has the job's name, source and variable values. The source is
// the template, so in/{key}.csv is one source for all keys. An earlier source counts if the state
// shows that it ran under the same name to the same destination, until the runs of two sources have
// alternated, which shows two jobs with one name. Without the state, forget may delete less, but
// never more.
//
// A file is read before its deletion, unless its timestamps and the journal, or an object's
// metadata, prove that it is unchanged. An export stays whole if a partition directory has become a
// symbolic link, or if its atomic directory holds anything else.
//
// # How an export is deleted
//
// Forget copies each manifest to a forget note, .clinkctl/forget-<run>.json. It then deletes the
// manifests, the markers that no other export needs, the listed files that are unmodified, and
// finally the notes. The next call completes an interrupted deletion, whatever its rules, unless
// all manifests still exist. An atomic directory is first hidden by one rename. The note
// forgotten-<run> remains, so the key stays committed.
//
// The list of files comes from the journal or commit record where there is one, and each artifact's
// name must hold the run's ID. On a full disk, both notes are hard links to the manifest. Without
// links, the manifest serves as the forget note, and is deleted last.
package retention
