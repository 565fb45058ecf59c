// Package cli implements the clinkctl commands. It imports no backend: they come from the wiring.
package cli

import (
	"io"
	"log/slog"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/telemetry"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/wiring"
	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message/manual"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// Streams are a command's outputs: results go to Out, everything else to Err.
type Streams struct{ Out, Err io.Writer }

// app is what the commands of one invocation share. Each command is a constructor, newXCommand, a
// run function, runX, and if it has flags that are not settings, a struct for them, xFlags.
type app struct {
	console
	wiring wiring.Wiring
	loaded []plan.Plan            // of the job files given, for their sink passwords
	events *telemetry.EventWriter // nil without --events
	alerts alerts
}

// Main runs one command and returns its exit code.
func Main(args []string, w wiring.Wiring, s Streams) int {
	// Catch SIGPIPE, so that a write to a closed pipe returns EPIPE instead of ending the process.
	// signal.Ignore would do that too, but a source command would inherit it.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)

	a := &app{
		wiring:  w.WithDefaults(),
		console: console{streams: s, err: ui.NewTerminal(s.Err, w.Getenv), verdict: health.Of()},
	}
	a.repeats = new(ui.Repeats)
	a.log = a.logger(ui.TextHandler(a.err, slog.LevelInfo))
	a.backends = a.wiring.Backends
	for _, k := range a.wiring.Formats {
		a.formats = append(a.formats, k.Name)
	}

	root := newRootCommand(a)
	if len(args) > 0 && strings.HasPrefix(args[0], cobra.ShellCompRequestCmd) {
		addCompletions(a, root) // only on request, because cobra never releases commands that have completions
	}

	args = a.takeShorthand(root, args)
	root.SetArgs(args)
	cmd, err := checkCommandLine(root, args)
	if err == nil {
		cmd, err = root.ExecuteC()
	}

	a.repeats.Flush()
	if err != nil {
		a.fail(cmd, err)
	}
	a.printHint(cmd, err)
	return int(a.code)
}

func newRootCommand(a *app) *cobra.Command {
	root := &cobra.Command{
		Use:   "clinkctl",
		Short: "Batch exactly-once export",
		Long: "clinkctl exports rows from files, pipes and databases to files, tables and Kafka topics. " +
			"Start with `clinkctl export SOURCE DESTINATION`, which is safe to repeat. " +
			"Each idempotency key (--key) is exported once, however often you retry, and so is each row of an --incremental job. " +
			"After a crash, repeat the command or use `clinkctl resume`. `clinkctl backends` lists each destination's guarantee.\n\n" +
			"A command that takes a job file also takes the SOURCE, DESTINATION and job flags of an export.\n\n" +
			"Manual: " + manual.Index + "\n\n" +
			"Exit codes:\n" +
			"  0   Success, or already exported\n" +
			"  1   Source or destination unavailable; retry\n" +
			"  3   A run is incomplete; resume it\n" +
			"  4   Manual intervention required\n" +
			"  5   The run is locked by another process\n" +
			"  64  Invalid command line or configuration\n" +
			"  65  Invalid data; nothing was published\n" +
			"  141 With --to -, the reader closed the pipe",
		Example:       rootExamples,
		SilenceErrors: true,
		PersistentPreRunE: func(cmd *cobra.Command, args []string) error {
			a.flags = cmd.Flags()
			a.quiet, _ = cmd.Flags().GetBool(quietFlag) // false if the command has no such flag
			a.verbose, _ = cmd.Flags().GetBool(verboseFlag)
			a.listsAll = wantsJSON(cmd) || cmd.Name() == "worker"
			if a.shorthand != nil {
				return a.shorthand.complete(cmd)
			}
			return checkArguments(cmd, args)
		},
		SilenceUsage: true,
		Args:         unknownCommand,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if asked, err := cmd.Flags().GetBool("version"); err == nil && asked {
				return printVersion(a)
			}
			return cmd.Help()
		},
	}

	root.Flags().Bool("version", false, "Print the version")
	root.SetOut(a.streams.Out)
	root.SetErr(a.streams.Err)
	root.SetFlagErrorFunc(flagError)
	root.SetGlobalNormalizationFunc(resolveAlias)
	setHelp(a, root)

	root.AddCommand(newExportCommand(a), newMirrorCommand(a))
	root.AddCommand(newRunCommand(a), newPlanCommand(a), newResumeCommand(a), newStatusCommand(a), newAbandonCommand(a),
		newResolveCommand(a), newForgetCommand(a), newJournalCommand(a), newVersionCommand(a),
		newSchemaCommand(a), newLoadCommand(a))
	root.AddCommand(newInitCommand(a), newGuessCommand(a), newPreviewCommand(a), newBackendsCommand(a), newCompletionCommand(a), newManCommand(a))
	root.AddCommand(newWorkerCommand(a), newHistoryCommand(a), newPositionCommand(a))
	root.AddCommand(newDoctorCommand(a), newVerifyCommand(a), newGCCommand(a))
	addHelpTopics(a, root)

	for _, cmd := range root.Commands() {
		hideIdleFlags(cmd)
	}
	groupCommands(root, "export", "Export data:", exportCommand, mirrorCommand, "init", "guess", "preview", "plan", "run", loadCommand)
	groupCommands(root, "after", "Manage runs:", "status", "history", "position", "resume", "forget", "abandon", "resolve", "journal")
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

func hostname() string {
	name, err := os.Hostname()
	if err != nil {
		return "unknown" // informational only
	}
	return name
}
