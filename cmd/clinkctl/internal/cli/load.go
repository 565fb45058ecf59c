package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"slices"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/telemetry"
	"github.com/clinkctl/clinkctl/internal/message/manual"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/command/load"
	"github.com/clinkctl/clinkctl/pipeline/source/stream"
	"github.com/clinkctl/clinkctl/runstate"
)

const loadCommand = "load"

// loadFlags holds the flags of load that are not settings.
type loadFlags struct {
	loader, startFrom string
	skip              []string
	dryRun, retire    bool
}

func newLoadCommand(a *app) *cobra.Command {
	var flags loadFlags
	cmd := &cobra.Command{
		Use:   loadCommand + " JOB.yaml|JOB|DESTINATION --loader NAME -- COMMAND [ARGUMENT ...]",
		Short: "Hand each new export to a script that loads it elsewhere",
		Long: "Run a command for each committed export of files that this loader has not loaded, in order, and stop at the first " +
			"failure. Use it to load a warehouse that clinkctl cannot write to. For PostgreSQL, MySQL and the other built-in " +
			"destinations, use `clinkctl export`.\n\n" +
			"The command gets one JSON object on standard input, for one table of one run: run, job, key, table, rows, columns, " +
			"files, sizes, partitions and replaces. It must delete the rows of the runs in replaces, load the files, and exit 0. " +
			"To see those objects without loading them, use --dry-run --json.\n\n" +
			"Each export is handed over at least once. It is loaded exactly once if the command records run and table in the " +
			"same transaction as the rows, and ignores a pair that it has recorded. Progress is stored at the destination, " +
			"under the loader's name. `clinkctl forget` keeps the exports that a loader has not loaded.\n\n" +
			"Scripts for DuckDB, Delta Lake and ClickHouse: " + manual.Warehouses,
		Example: "  clinkctl load orders.yaml --loader warehouse -- ./to-warehouse.sh\n" +
			"  clinkctl load out/ --loader warehouse --dry-run\n" +
			"  clinkctl load orders.yaml --loader warehouse --skip 20261130t013000z7f3a9c1e",
		RunE: func(cmd *cobra.Command, args []string) error { return runLoad(a, cmd, flags, args) },
	}

	addScopeFlags(cmd)
	_ = cmd.Flags().MarkHidden("table") // a table has no files to load
	_ = cmd.Flags().MarkHidden("progress")
	addFlags(cmd.Flags(), loadOptions()...)
	cmd.Flags().StringVar(&flags.loader, "loader", "", "The loader's `name`, under which its progress is stored; a new name loads every export, and so needs an empty warehouse")
	cmd.Flags().BoolVar(&flags.dryRun, "dry-run", false, "List the exports that would be loaded, and change nothing")
	cmd.Flags().StringVar(&flags.startFrom, "start-from", "", "Where a new loader starts: beginning, or now to leave out the exports that exist (default beginning)")
	cmd.Flags().StringArrayVar(&flags.skip, "skip", nil, "Never load the export of this `run`")
	cmd.Flags().BoolVar(&flags.retire, "retire", false, "Stop keeping exports for this loader, and reporting it in status")
	return cmd
}

func loadOptions() []config.Option {
	return []config.Option{
		config.CommandOption("wait", "Wait up to this `duration` for another process of this loader (default 0s)"),
		config.CommandOption("timeout", "Kill the command and fail after this `duration` (default: no limit)"),
		config.CommandOption("metrics-file", "Write the loader's Prometheus metrics beside this `file` of the job"),
	}
}

func runLoad(a *app, cmd *cobra.Command, flags loadFlags, args []string) error {
	var command []string
	if dash := cmd.ArgsLenAtDash(); dash >= 0 {
		args, command = args[:dash], args[dash:]
	}
	opts, err := flags.options(cmd, args, command)
	if err != nil {
		return err
	}
	if len(command) > 0 && !flags.dryRun {
		opts.Command, err = a.loaderCommand(command, wantsJSON(cmd))
		if err != nil {
			return err
		}
	}

	scope, w, err := a.parseScope(cmd, args[0], "", true, loadOptions()...)
	if err != nil {
		return err
	}
	opts.Arguments = slices.Concat(a.scopeArguments(cmd, args[0]), w.state.flags)

	signalled, stop := signalContext()
	defer stop()
	ctx, cancel := context.WithCancelCause(signalled)
	defer cancel(nil)
	defer onDeadline(w.deadline, a.wiring.Now, func() { cancel(errLoadTimeout) })()

	e := a.engine(w.state)
	e.Wait = w.wait
	report, err := load.Load(ctx, e.Scanner(), scope, opts)
	a.repeats.Flush()
	if w.metrics != "" && opts.Command != nil {
		telemetry.WriteLoaderMetrics(e, w.metrics, report.Status, outcome.CodeOf(err))
	}
	return a.printLoadReport(cmd, report, opts, err)
}

// options checks the command line. Its errors quote no argument, since one may be a secret.
func (f loadFlags) options(cmd *cobra.Command, args, command []string) (load.Options, error) {
	opts := load.Options{Loader: f.loader, DryRun: f.dryRun, StartFrom: f.startFrom, Retire: f.retire}
	usage := "\nusage: clinkctl " + cmd.Use
	needsCommand := !f.dryRun && !f.retire && f.startFrom != "now" && len(f.skip) == 0
	switch {
	case f.loader == "" && len(command) == 0 && !f.dryRun:
		return opts, config.UsageErrorf("load hands exported files to your own script; to load rows into a table, use clinkctl export SOURCE DESTINATION%s", usage)
	case f.loader == "":
		return opts, config.UsageErrorf("--loader is missing; choose a name under which to store the progress, such as --loader warehouse%s", usage)
	case len(args) == 0:
		return opts, config.UsageErrorf("the job or destination is missing%s", usage)
	case len(args) > 1 || needsCommand && len(command) == 0:
		return opts, config.UsageErrorf("give the loader's command after --, or use --dry-run to list its backlog%s", usage)
	case !slices.Contains([]string{"", "beginning", "now"}, f.startFrom):
		return opts, config.UsageErrorf("--start-from must be beginning or now; to leave out single exports, use --skip")
	case f.retire && (len(command) > 0 || len(f.skip) > 0 || f.startFrom != ""):
		return opts, config.UsageErrorf("--retire loads nothing; use it without a command, --skip or --start-from")
	}

	for _, text := range f.skip {
		run, err := runstate.ParseToken(text)
		if err != nil {
			return opts, config.UsageErrorf("--skip takes a run ID, which --dry-run lists: %w", err)
		}
		opts.Skip = append(opts.Skip, run)
	}
	return opts, nil
}

var errLoadTimeout = errors.New("--timeout expired")

// loaderCommand returns the function that runs a loader's command. With --json, the command's output goes to
// standard error. No error quotes the command's arguments.
func (a *app) loaderCommand(command []string, wantsJSON bool) (func(context.Context, load.Handover) error, error) {
	if _, err := exec.LookPath(command[0]); err != nil {
		for errors.Unwrap(err) != nil { // the outer errors quote the program
			err = errors.Unwrap(err)
		}
		return nil, config.UsageErrorf("cannot start the loader's command: %v; give a script's path, such as ./to-warehouse.sh, and make it executable. "+
			"For a pipeline, use sh -c '...'", err)
	}

	return func(ctx context.Context, h load.Handover) error {
		input, err := json.Marshal(h)
		if err != nil {
			return err
		}

		process := stream.CommandContext(ctx, command[0], command[1:]...)
		process.Env = a.wiring.Environ()
		process.Stdin = bytes.NewReader(append(input, '\n'))
		process.Stdout = a.streams.Out
		process.Stderr = a.streams.Err
		if wantsJSON {
			process.Stdout = a.streams.Err
		}

		err = stream.RunAttached(process)
		switch {
		case process.ProcessState != nil && process.ProcessState.Success():
			return nil
		case ctx.Err() != nil:
			return fmt.Errorf("the command was stopped (%v)", context.Cause(ctx))
		case process.ProcessState != nil:
			return fmt.Errorf("the command failed (%v)", process.ProcessState)
		}
		return fmt.Errorf("cannot start the command (%v); a script needs a first line such as #!/bin/sh", errors.Unwrap(err))
	}, nil
}
