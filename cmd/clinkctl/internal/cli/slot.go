package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/status"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/table/logstatus"
)

// dropSlot is position --drop-slot.
func dropSlot(a *app, cmd *cobra.Command, opts positionFlags, o request) error {
	p := o.job.Plan
	if !p.CapturesChanges() || opts.moveTo != "" || len(opts.skip)+len(opts.redo)+len(opts.tables) > 0 {
		return config.UsageErrorf("--drop-slot needs a job with --incremental changes, and no other change to its position")
	}

	dropped, err := a.engine(o.session.state).Exporter().DropLog(context.Background(), p, o.again, opts.yes)
	switch {
	case err != nil:
		return a.printFailure(cmd, failedResult(p.Name, err))
	case wantsJSON(cmd):
		return a.printJSON(map[string]any{"job": p.Name, "dropped": append([]string{}, dropped...), "dry_run": !opts.yes})
	case len(dropped) == 0:
		return ui.WriteAll(a.streams.Out, p.Name+": the source has no slot or publication of this job\n")
	case opts.yes:
		return ui.WriteAll(a.streams.Out, p.Name+": dropped the "+strings.Join(dropped, " and the ")+"\n")
	}

	defer fmt.Fprintln(a.err, "Dry run: nothing was dropped. Use --yes to drop it; the job then needs --resync '*' to run again.")
	return ui.WriteAll(a.streams.Out, p.Name+": would drop the "+strings.Join(dropped, " and the ")+"\n")
}

// slotStatuses asks the sources of the change capture jobs that were given as files.
func slotStatuses(a *app, groups []runGroup) map[string]*logstatus.Status {
	all := map[string]*logstatus.Status{}
	for _, g := range groups {
		for _, p := range g.plans {
			if !p.CapturesChanges() {
				continue
			}
			ctx, cancel := context.WithTimeout(context.Background(), destinationTimeout)
			report, err := a.engine(g.session.state).Position(ctx, p, 0)
			cancel()
			if err != nil && report.Log == nil {
				message.Warnf("check_skipped", "cannot read the state of the source's log").Log(a.log, "job", p.Name, "error", err)
			}
			all[p.Name] = report.Log
		}
	}
	return all
}

// withSlots adds each job's slot to its last run.
func withSlots(runs []status.Run, slots map[string]*logstatus.Status) []status.Run {
	for job, slot := range slots {
		for i, r := range slices.Backward(runs) {
			if r.Job == job {
				runs[i].Log = slot
				break
			}
		}
	}
	return runs
}
