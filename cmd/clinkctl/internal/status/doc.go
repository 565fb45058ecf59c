// Package status reports on runs from their journals and saved progress, without taking locks. It
// also relays the progress of a coordinator on a cluster to its clients.
//
// Given a job file, it also asks the destinations. If they do not answer in time, it warns and uses
// only the state. For a job of many tables, it names the tables that it has not reached.
//
// These rules of [Check] keep one result from hiding another:
//
//   - A success that is dated more than five minutes in the future, by a host with a wrong clock, is
//     ignored.
//   - A job whose latest run was aborted fails until its next run, even after abandon.
//   - A key that has failed here stays failed after another host has committed it, until status is
//     given the job file or the command is repeated here.
//   - A job file selects the attempts at its own destinations from those of all jobs with its name.
//     If it has never run there, it selects them all, provided that one has read its source.
//   - An incremental run without new rows is a success, unless an overdue transaction holds rows back.
//
// unrecorded_keys.go finds the failed keys that a new state cannot know, from the gaps between the
// date keys at the destinations.
package status
