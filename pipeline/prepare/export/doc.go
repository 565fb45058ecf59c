// Package export decides which run a request needs: an existing one, a new one or none. It prepares
// a new run, and has package run execute it. The same preparation, made read-only, serves
// commands such as plan, position and doctor.
//
// The main types are:
//
//   - Exporter, the entry point.
//   - command, one call of Exporter.Run, which may take several attempts.
//   - policy, the export mode (plain, keyed, overwrite or incremental). It decides which runs
//     count as the requested export.
//   - draft, one attempt to prepare a run. Its phases return a placement, a resolved and an opened.
//
// The package uses these terms:
//
//   - The state holds the journals of a job's runs. A journal's first record is a runstate.Begun.
//   - A run is plain if it has neither a key nor a position.
//   - A mark is a commit record: the object at a destination whose creation decides a run.
//   - A slot is the numbered place of one mark, which only one run can take. The slots of one
//     idempotency key or incremental job form a sequence.
//   - A ledger (history.Ledger) reads marks and manifests to tell what the destinations still have.
//   - A chain is an export that commits each checkpoint as a run of its own, called a link.
//   - In a job of many tables, the plan's sinks are roots, which hold the marks. Each table is a
//     member, with its own plan and sinks.
//
// Start reading at Exporter.Run and command.loop. Then read existing.go for the runs that exist
// already, unwanted.go for those with another request, and draft.go for a new one.
// The command resume enters the loop through Exporter.Continue
// when a run has to be replaced.
package export
