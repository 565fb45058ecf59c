// Package cli implements the clinkctl commands. It imports no backend: they come from the wiring.
package cli

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/telemetry"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/wiring"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/job"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

// Streams are a command's outputs: results go to Out, everything else to Err.
type Streams struct{ Out, Err io.Writer }

// app is the state of one invocation.
type app struct {
	loaded    []plan.Plan // of the job files given, for their sink passwords
	wiring    wiring.Wiring
	streams   Streams
	err       *ui.Terminal // streams.Err, shared with the progress bar
	log       *slog.Logger
	quiet     bool                   // --quiet
	verbose   bool                   // --verbose
	flagsOnly bool                   // the job was given without a job file
	exported  bool                   // a run is committed, even if another has failed
	jsonLog   bool                   // --log-format json
	code      pipeline.Code          // worst exit code so far
	next      string                 // suggested command, printed last
	events    *telemetry.EventWriter // nil without --events
}

// Main runs one command and returns its exit code.
func Main(args []string, w wiring.Wiring, s Streams) int {
	// A closed pipe is handled as EPIPE. Unlike Ignore, this is not inherited by a source command.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	a := &app{wiring: w.WithDefaults(), streams: s, err: ui.NewTerminal(s.Err, w.Getenv)}
	a.log = slog.New(ui.TextHandler(a.err, slog.LevelInfo))
	root := a.root()
	root.SetArgs(args)
	cmd, err := root.ExecuteC()
	if err != nil {
		a.fail(cmd, err)
	}
	a.printHint(cmd, err)
	return int(a.code)
}

func (a *app) root() *cobra.Command {
	root := &cobra.Command{
		Use:   "clinkctl",
		Short: "Batch exactly-once export",
		Long: "clinkctl exports batches of rows with a two-phase commit: it stages files invisibly at the" +
			" destination, records the commit in a journal, then publishes them. After a crash, repeat " +
			"the command or use `clinkctl resume`.\n\n" +
			"The exactly-once guarantee is per idempotency key (--key): each key is exported once, " +
			"however often you retry.\n\n" +
			"Exit codes:\n" +
			"  0   Success, or already exported\n" +
			"  1   Source or destination unavailable; retry\n" +
			"  3   A run is incomplete; resume it\n" +
			"  4   Manual intervention required\n" +
			"  5   The run is locked by another process\n" +
			"  64  Invalid command line or configuration\n" +
			"  65  Invalid data; nothing was published",
		Example: "  clinkctl run --from 'orders-*.csv' --to out/ --format parquet --key 2026-11-30\n" +
			"  clinkctl guess 'orders-*.csv' --to out/ >orders.yaml",
		SilenceErrors: true,
		PersistentPreRunE: func(cmd *cobra.Command, args []string) error {
			a.quiet, _ = cmd.Flags().GetBool(quietFlag) // false if the command has no such flag
			a.verbose, _ = cmd.Flags().GetBool(verboseFlag)
			return checkArguments(cmd, args)
		},
		SilenceUsage: true,
		Args:         unknownCommand,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if asked, err := cmd.Flags().GetBool("version"); err == nil && asked {
				return a.printVersion()
			}
			return cmd.Help()
		},
	}
	root.Flags().Bool("version", false, "Print the version")
	root.SetOut(a.streams.Out)
	root.SetErr(a.streams.Err)
	root.SetFlagErrorFunc(flagError)
	root.SetGlobalNormalizationFunc(resolveAlias)
	a.setHelp(root)
	root.AddCommand(a.runCommand(), a.planCommand(), a.resumeCommand(), a.statusCommand(), a.abandonCommand(),
		a.resolveCommand(), a.forgetCommand(), a.journalCommand(), a.versionCommand(),
		a.schemaCommand())
	root.AddCommand(a.initCommand(), a.guessCommand(), a.previewCommand(), a.backendsCommand(), a.completionCommand(), a.manCommand())
	root.AddCommand(a.workerCommand())
	root.AddCommand(a.doctorCommand(), a.verifyCommand(), a.gcCommand())
	a.addCompletions(root)
	groupCommands(root, "export", "Export data:", "init", "guess", "preview", "plan", "run")
	groupCommands(root, "after", "Manage runs:", "status", "resume", "forget", "abandon", "resolve", "journal")
	groupCommands(root, "check", "Check and clean up:", "doctor", "verify", "gc")
	return root
}

// groupCommands lists the named commands under one heading in the help.
func groupCommands(root *cobra.Command, id, title string, names ...string) {
	root.AddGroup(&cobra.Group{ID: id, Title: title})
	for _, c := range root.Commands() {
		if slices.Contains(names, c.Name()) {
			c.GroupID = id
		}
	}
}

// unknownCommand rejects an unknown subcommand and suggests the closest match.
func unknownCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	var names []string
	for _, c := range cmd.Commands() {
		names = append(names, c.Name())
	}
	if near := format.Nearest(args[0], names); near != "" {
		return config.UsageErrorf("unknown command %q; did you mean %s?", args[0], near)
	}
	return config.UsageErrorf("unknown command %q; available commands: %s", args[0], strings.Join(names, ", "))
}

// usageArgs turns the failures of an argument check into usage errors.
func usageArgs(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		err := check(cmd, args)
		if err == nil {
			return nil
		}
		if len(args) > 1 && !config.IsJobFile(args[1]) {
			if _, statErr := os.Stat(args[1]); statErr == nil { // probably a glob that the shell expanded
				return config.UsageErrorf("%w: %s; quote globs so that the shell does not expand them: '*%s'", err, cmd.UseLine(), filepath.Ext(args[1]))
			}
		}
		return config.UsageErrorf("%w: %s", err, cmd.UseLine())
	}
}

// flagError turns a flag error into a usage error and suggests the closest flag.
func flagError(cmd *cobra.Command, err error) error {
	if invalid, ok := errors.AsType[*pflag.InvalidValueError](err); ok && errors.Is(err, config.ErrRepeated) {
		return config.UsageErrorf("--%s: %w", invalid.GetFlag().Name, config.ErrRepeated) // the value may be secret
	}
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok || unknown.GetSpecifiedShortnames() != "" {
		return config.UsageErrorf("%w", err)
	}
	if near := format.Nearest(unknown.GetSpecifiedName(), flagNames(cmd.Flags())); near != "" {
		return config.UsageErrorf("%w; did you mean --%s?", err, near)
	}
	return config.UsageErrorf("%w", err)
}

// fail reports a command-level error and sets the exit code.
func (a *app) fail(cmd *cobra.Command, err error) {
	if errors.Is(err, syscall.EPIPE) {
		return // the reader has exited
	}
	code := exitCode(err)
	a.code = pipeline.Worst(a.code, code)
	if f, ok := errors.AsType[*pipeline.Failure](err); ok && f.Next != "" {
		a.next = f.Next
	}
	if asks, flagErr := cmd.Flags().GetBool("json"); flagErr == nil && asks {
		a.reportError(err, a.code, a.next)
	}
	if problems, ok := errors.AsType[*job.Problems](err); ok && !a.jsonLog {
		for _, p := range problems.List {
			_, _ = fmt.Fprintln(a.err, ui.EscapeLines(a.problemText(p)))
		}
		return
	}
	a.printError(err.Error(), pipeline.Result{Code: code})
}

// exitCode returns the exit code for an error.
func exitCode(err error) pipeline.Code {
	if f, ok := errors.AsType[*pipeline.Failure](err); ok {
		return f.Code
	}
	if _, ok := errors.AsType[*job.Problems](err); ok {
		return pipeline.Usage
	}
	if _, ok := errors.AsType[config.UsageError](err); ok || errors.Is(err, stage.ErrRefused) || errors.Is(err, vfs.ErrPlatform) {
		return pipeline.Usage
	}
	return pipeline.Unavailable
}

func hostname() string {
	name, err := os.Hostname()
	if err != nil {
		return "unknown" // informational only
	}
	return name
}
