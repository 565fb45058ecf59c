// Package findings derives what a job knows to be missing or stale from its commits and
// destinations, so that this knowledge survives the loss of the state. Package attempts keeps the
// findings between commands.
//
// Start reading at [OfCommit]. It combines [Recorded], for the missed rows and stale tables that
// each commit passes on to the next, with [KeptRows], for old rows that an empty run did not
// replace.
package findings
