// Package objects stores a state in an object store, where any host can work on it. It is a vfs.FS
// with two levels of directories, jobs and runs. It relies only on put-if-absent and on each
// process's own clock.
//
//	<job>/keys/<digest>/000001           reserves a key; holds the run's first journal line
//	<job>/<run>/journal-1/000001         one append
//	<job>/<run>/journal-1/whole-000017   the first 17 appends, combined for readers
//	<job>/<run>/journal-2/000001         a journal that replaces the first; 000000 says that there is none
//	<job>/<run>/owner/000001             the lease; its .beat object is the heartbeat
//	<job>/<run>/progress.json            advisory
//	<job>/<run>/pruned                   gc has pruned the run
//	<job>/aside-<run>/moved              the run is quarantined
//
// An append is durable once its object exists. An append without a reply is read back. Equal bytes
// are ours, because the checksums depend on the attempt's random ID. Different bytes mean that this
// process is fenced: it gets vfs.ErrFenced, stops and exits 5.
//
// The lease provides liveness, not safety. A process takes it over once the owner's heartbeat has
// stood still for several periods, by its own clock. Both may then continue until their appends
// collide. They can only publish the same handles, and neither deletes staged leftovers before the
// run ends.
//
// A reservation without a journal is completed by whoever finds it. It is passed only if its run
// has ended and does not satisfy the request, or was pruned.
//
// A journal that is restored from a commit record is a new generation, and the old one stays.
// Pruning creates an empty generation, and then overwrites each append with a placeholder, so that
// its name stays taken.
package objects
