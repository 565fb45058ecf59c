package run

import (
	"context"
	"os"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/runstate"
)

// sweepStaleSpools deletes the local spool files that earlier runs have left for the mirrors of a new
// step. Without it, each run that is killed and loses its journal would keep a step's worth of a staging
// directory. A step begins only after the last commit has been applied, so none of those files is needed.
// If a stalled process does commit its run first, settleUnapplied recovers from that.
func sweepStaleSpools(ctx context.Context, ar *Active) {
	if !ar.Fresh || !ar.Plan.CapturesChanges() || !ar.Plan.Incremental.Changes.CopyInSteps {
		return
	}

	earlier := map[string][]runstate.Token{} // by directory
	for i, table := range ar.Sinks {
		if table.JointMirror == nil {
			continue
		}

		dir := ar.runner.Sinks.Localize(ar.Plan.Sinks[i].Place()).Spool
		if _, listed := earlier[dir]; !listed {
			earlier[dir] = spooledBefore(dir, ar.ID())
		}

		// Other jobs may share the directory, but a table sweeps only its own files.
		for _, run := range earlier[dir] {
			if err := table.Sweep(ctx, run, nil); err != nil { // the files only take up space
				message.Warnf("not_deleted", "could not delete leftover staged files").Log(ar.runner.Log, "run", run, "error", err)
			}
		}
	}
}

// spooledBefore returns the runs that have files in a spool directory and began before the given one.
// It returns none for a directory that is remote or unreadable.
func spooledBefore(dir string, own runstate.Token) (runs []runstate.Token) {
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		prefix, _, _ := strings.Cut(entry.Name(), ".")
		if run, err := runstate.ParseToken(prefix); err == nil && run < own {
			runs = append(runs, run)
		}
	}
	return slices.Compact(runs)
}
