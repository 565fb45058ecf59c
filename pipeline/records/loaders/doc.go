// Package loaders stores what each loader has loaded. A loader is a user's command to which `clinkctl
// load` hands every export. It takes no part in the commit protocol.
//
// A loader's records are notes in the hidden directory of its home, which is the root of the
// destination that it reads. Their names hold everything that an idle call needs, so one listing
// replaces all reads:
//
//	loaders                                  some loader has been registered here
//	loader-NAME.selection-<digest>           the loader wants these exports; see Selection
//	loader-NAME.other-<run>-<digest>         a manifest is outside that selection
//	loader-NAME.handed-<run>-<digest>        the command may have received the run, in a series
//	loader-NAME.table-<run>-<digest>         one of the run's tables is loaded; deleted with the last
//	loader-NAME.settled-<run>                the run is loaded or skipped
//	loader-NAME.replaced-<run>-<successor>   the successor has replaced the run
//	loader-NAME.failed-<run>-<digest>-<time> the selection's last failure, until it is overcome
//	loader-NAME.lease-<number>               a process is at work; see Lease
//
// Progress is a set of runs and not a position, because a run with a lower ID can commit later. A series
// is a digest that exports share if a later one can replace an earlier one without naming it.
//
// Only the selection has a format number, which is 1. A release that changes the meaning of the other notes
// must give them other names.
package loaders
