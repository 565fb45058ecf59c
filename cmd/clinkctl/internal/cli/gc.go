package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/command/gc"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
)

func newGCCommand(a *app) *cobra.Command {
	var opts gc.GCOptions
	var keep string
	cmd := &cobra.Command{
		Use:   "gc JOB.yaml|JOB|DESTINATION",
		Short: "Remove what finished runs have left behind",
		Long: "Remove what runs have left behind: files and uploads that were never published, test files, spool files (rows " +
			"that were waiting to be loaded) and a job's old journals. Without --yes, this is a dry run that only lists them.\n\n" +
			"It is safe while the job runs. It never removes published data or anything that an incomplete run may need. It " +
			"removes commit records, which show what has been exported, only with --prune. To delete old exports, use " +
			"`clinkctl forget`.\n\n" +
			"With --maintain, it also compacts Iceberg tables, expires their old snapshots and deletes the files that only " +
			"those snapshots use. That changes no row, but ends time travel to those snapshots.",
		Example: "  clinkctl gc out/\n  clinkctl gc orders.yaml --keep-journals 7d --yes",
		Args:    usageArgs(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if keep != "0" {
				opts.KeepJournals, err = parseDays(cmp.Or(keep, "?")) // parseDays does not take an empty string
				if err != nil {
					return config.UsageErrorf("--keep-journals must be 0 or a duration such as 30d, 2w or 36h, got %q", keep)
				}
			}
			return runGC(a, cmd, args[0], opts)
		},
	}

	addScopeFlags(cmd)
	cmd.Flags().BoolVar(&opts.Remove, "yes", false, "Remove the leftovers (default: dry run)")
	cmd.Flags().StringVar(&keep, "keep-journals", "30d", "Keep the journals of runs that ended within this `duration`")
	cmd.Flags().BoolVar(&opts.Prune, "prune", false, "Also remove bookkeeping that is older than --keep-journals: outdated lists of an incremental job's files, the records of a mirror's earlier runs, and journals in an object store")
	cmd.Flags().BoolVar(&opts.Maintain, "maintain", false, "Also compact Iceberg tables, expire their old snapshots and delete the files that only those use")
	return cmd
}

// gcJSON is the output of gc --json.
type gcJSON struct {
	Code      outcome.Code  `json:"code"`
	Done      bool          `json:"done"` // false for a dry run
	Error     string        `json:"error,omitempty"`
	Leftovers []gc.Leftover `json:"leftovers"`
}

func runGC(a *app, cmd *cobra.Command, arg string, opts gc.GCOptions) error {
	scope, w, err := a.parseScope(cmd, arg, "", false)
	if err != nil {
		return err
	}

	var found []gc.Leftover
	a.examine(w, func(ctx context.Context, e *pipeline.Engine, activity *history.Activity) {
		found, err = gc.GC(ctx, e.Scanner(), scope, opts, activity)
	})
	if err != nil && len(found) == 0 {
		return err
	}

	if wantsJSON(cmd) {
		report := gcJSON{Done: opts.Remove, Leftovers: found}
		if err != nil {
			a.code = exitCode(err)
			report.Error = err.Error()
			a.printError(err.Error(), outcome.Result{Code: a.code})
		}
		report.Code = a.code
		return a.printJSON(report)
	}

	if a.quiet && opts.Remove {
		return err
	}
	return cmp.Or(err, ui.WriteAll(a.streams.Out, leftoversText(found, opts.Remove)))
}

func leftoversText(found []gc.Leftover, done bool) string {
	var text strings.Builder
	var rows [][]string
	var items, bytes, rewritten int64

	// The many small items go first, so that those with data are next to the totals.
	isSmall := func(l gc.Leftover) bool { return l.Kind == "bookkeeping" }
	small := slices.DeleteFunc(slices.Clone(found), func(l gc.Leftover) bool { return !isSmall(l) })
	for _, l := range append(small, slices.DeleteFunc(slices.Clone(found), isSmall)...) {
		// The totals count what was removed or, in a dry run, what would be.
		isCounted := l.Kept == "" && l.Removed == done
		if isCounted && l.Kind == "compaction" { // its files stay until their snapshots expire
			rewritten += int64(l.Files)
		} else if isCounted {
			items++
			bytes += l.Bytes
		}

		age := ui.FormatAge(time.Duration(l.Age) * time.Second)
		rows = append(rows, []string{l.Kind, l.Name, age, fmt.Sprint(l.Files), fmt.Sprint(l.Bytes), l.In, leftoverAction(l, done)})
	}
	ui.WriteTable(&text, []ui.Column{{Header: "KIND"}, {Header: "NAME"}, {Header: "AGE", Right: true}, {Header: "FILES", Right: true},
		{Header: "BYTES", Right: true}, {Header: "IN"}, {Header: "ACTION"}}, rows)

	files := ui.Plural(rewritten, "file", "files")
	if rewritten > 0 && done {
		fmt.Fprintf(&text, "Compacted %s.\n", files)
	} else if rewritten > 0 {
		fmt.Fprintf(&text, "Dry run: would compact %s. Use --yes to compact them.\n", files)
	}

	total := fmt.Sprintf("%s (%s)", ui.Plural(items, "item", "items"), ui.Plural(bytes, "byte", "bytes"))
	switch {
	case done:
		fmt.Fprintf(&text, "Removed %s.\n", total)
	case items == 0:
		text.WriteString("Nothing to remove.\n")
	default:
		fmt.Fprintf(&text, "Dry run: would remove %s. Use --yes to remove them.\n", total)
	}
	return text.String()
}

// leftoverAction describes what has happened to a leftover or, in a dry run, what would.
func leftoverAction(l gc.Leftover, done bool) string {
	verb := "removed"
	if l.Kind == "compaction" {
		verb = "rewritten"
	}

	switch {
	case l.Kept != "":
		return "kept: " + l.Kept
	case l.Removed:
		return verb
	case done:
		return "not removed"
	}
	return "to be " + verb
}
