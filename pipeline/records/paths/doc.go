// Package paths notices that a job has changed the path of a destination that has metadata_to. That
// setting keeps commit records apart from the data, filed by the destination's path, so a new path
// would hide the earlier commits.
//
// The package keeps two kinds of notes (small named files) below metadata_to:
//
//	.clinkctl-paths/.clinkctl/job-<digest of the job>-<n>      the paths that a job uses
//	.clinkctl-paths/.clinkctl/former-<digest of the path>-<n>  the former paths whose keys count for a path
//
// Notes are numbered from 1 and never change, and only the last one counts. A note is added only
// when a path changes, so the cost of reading them does not depend on a job's age.
//
// Start reading at [Job.Moves], which finds the changed paths. [Job.Link] makes the keys of a
// former path count for the present path, and [Job.Record] stores the present paths.
//
// A job is recognized by its name, source, filter and variables, so a command that also changes one
// of those is not warned. After a link, history, verify, forget and --overwrite cover only the present path.
package paths
