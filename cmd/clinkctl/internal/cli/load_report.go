package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/command/load"
	"github.com/clinkctl/clinkctl/runstate"
)

// loadJSON is the output of load --json.
type loadJSON struct {
	Code  outcome.Code `json:"code"`
	Error string       `json:"error,omitempty"`
	Done  bool         `json:"done"` // false for a dry run
	load.Report
}

// printLoadReport prints what a call of a loader has done, and returns its error unless the report has it.
func (a *app) printLoadReport(cmd *cobra.Command, report load.Report, opts load.Options, err error) error {
	if wantsJSON(cmd) {
		out := loadJSON{Done: !opts.DryRun, Report: report}
		if err != nil {
			a.code = exitCode(err)
			out.Code = a.code
			out.Error = err.Error()
			a.printError(err.Error(), outcome.Result{Code: a.code})
		}
		return a.printJSON(out)
	}

	hasDoneNothing := len(report.Loaded)+len(report.Skipped) == 0
	if a.quiet && !opts.DryRun || err != nil && hasDoneNothing {
		return err
	}
	if opts.DryRun {
		return errors.Join(ui.WriteAll(a.streams.Out, dryLoadText(report)), err)
	}
	return errors.Join(ui.WriteAll(a.streams.Out, loadText(report, opts)), err)
}

func loadText(report load.Report, opts load.Options) string {
	if report.Retired {
		return report.Loader + ": retired. If you run it again, it continues where it was; a new name loads every export\n"
	}

	var parts []string
	if len(report.Skipped) > 0 || opts.Command == nil {
		parts = append(parts, "skipped "+countExports(len(report.Skipped)))
	}
	if len(report.Loaded) > 0 {
		parts = append(parts, "loaded "+countLoaded(report.Loaded))
	}
	if report.Backlog > 0 {
		parts = append(parts, countExports(report.Backlog)+" left to load")
	}
	if len(parts) == 0 {
		parts = []string{"up to date: nothing to load"}
	}
	return report.Loader + ": " + strings.Join(parts, "; ") + "\n"
}

func dryLoadText(report load.Report) string {
	if report.Retired {
		return "Dry run: would retire loader " + report.Loader + ".\n"
	}

	var text strings.Builder
	var rows [][]string
	for _, h := range report.Loaded {
		replaces := ""
		if len(h.Replaces) > 0 {
			replaces = "replaces " + countExports(len(h.Replaces))
		}
		rows = append(rows, []string{string(h.Run), ui.FormatKey(h.Key, 0), ui.EscapeLine(h.Table), fmt.Sprint(len(h.Files)), fmt.Sprint(h.Rows), replaces})
	}
	columns := []ui.Column{{Header: "RUN"}, {Header: "KEY"}, {Header: "TABLE"}, {Header: "FILES", Right: true}, {Header: "ROWS", Right: true}, {}}
	ui.WriteTable(&text, columns, rows)

	if len(report.Skipped) > 0 {
		fmt.Fprintf(&text, "Dry run: would skip %s.\n", countExports(len(report.Skipped)))
	}
	if len(rows) == 0 {
		return text.String() + report.Loader + ": nothing to load\n"
	}
	fmt.Fprintf(&text, "Dry run: would load %s.\n", countLoaded(report.Loaded))
	return text.String()
}

func countExports(n int) string { return ui.Plural(int64(n), "export", "exports") }

// countLoaded returns the numbers of exports and rows in some handovers.
func countLoaded(loaded []load.Handover) string {
	var runs []runstate.Token
	var rows int64
	for _, h := range loaded {
		runs = append(runs, h.Run)
		rows += h.Rows
	}
	return countExports(len(slices.Compact(runs))) + " with " + ui.Plural(rows, "row", "rows")
}
