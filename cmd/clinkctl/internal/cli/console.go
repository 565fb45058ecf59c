package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/job"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

// console is an invocation's output, and the exit code and advice that it ends with.
type console struct {
	streams    Streams
	err        *ui.Terminal // streams.Err, shared with the progress bar
	log        *slog.Logger
	quiet      bool         // --quiet
	verbose    bool         // --verbose
	listsAll   bool         // the command has --json, or is a worker, whose log serves many jobs
	repeats    *ui.Repeats  // of the log
	flagsOnly  bool         // the job was given without a job file
	given      *advice.Job  // the arguments that describe the job, for suggested commands
	exported   bool         // a run is committed, even if another has failed
	jsonLog    bool         // --log-format json
	code       outcome.Code // worst exit code so far
	next       string       // suggested command, printed last
	stateFlags shell.Words  // the flags that select the command's state, for suggested commands
	redo       string       // how to replace the output of a run that has committed with warnings
	remedy     string       // how to fix the last error, if its text does not say
	verdict    health.Verdict
	logged     *loggedWarnings // nil until a run is executed
	jobName    string          // if it is known
	repairs    bool            // the command corrects a job, and succeeds even if findings remain

	// For the summary; see isBrief.
	brief            bool // the command runs a job that has report: brief
	hasGeneratedName bool
	took             time.Duration  // by the latest export
	conditions       *conditionList // nil until a run is executed

	shorthand *shorthand // nil unless the job is given as one

	// For the names of settings in hints.
	jobFile    bool           // the job was given as a YAML file
	flags      *pflag.FlagSet // of the command
	formats    []string       // the names of the file formats
	backends   []stage.Backend
	connectors []string // the sections of the job's connectors, such as sinks.0.s3

	collect func([]outcome.Result) // if set, takes the place of printResults
}

// detailed reports whether the output has an entry for each table, instead of one for each cause.
func (c *console) detailed() bool { return c.verbose || c.jsonLog || c.listsAll }

// fail reports a command-level error and sets the exit code.
func (c *console) fail(cmd *cobra.Command, err error) {
	if errors.Is(err, syscall.EPIPE) {
		return // the reader has exited
	}

	code := exitCode(err)
	c.code = outcome.Worst(c.code, code)
	if f, ok := errors.AsType[*outcome.Failure](err); ok && f.Next != nil {
		c.next = f.Next.String()
	}
	if c.verdict.State != health.Failed {
		c.verdict = withResults(c.verdict, []outcome.Result{failedCommand(c.jobName, err)})
	}

	if asks, flagErr := cmd.Flags().GetBool("json"); flagErr == nil && asks {
		c.reportError(err, c.code, c.next)
	}

	if problems, ok := errors.AsType[*job.Problems](err); ok && !c.jsonLog {
		for _, p := range problems.List {
			_, _ = fmt.Fprintln(c.err, ui.EscapeLines(c.problemText(p)))
		}
		return
	}

	text := advice.Render(err, c.spell)
	if !c.jsonLog {
		text = tableErrorsOf(err).rewrite(text, c.spell, c.detailed())
	}
	c.printError(text, outcome.Result{Code: code, Reason: failedCommand(c.jobName, err).Reason})
	c.remedy = remedyFor(err)
}

// exitCode returns the exit code for an error.
func exitCode(err error) outcome.Code {
	if f, ok := errors.AsType[*outcome.Failure](err); ok {
		return f.Code
	}
	if _, ok := errors.AsType[*job.Problems](err); ok {
		return outcome.Usage
	}
	_, isUsageError := errors.AsType[config.UsageError](err)
	if isUsageError || errors.Is(err, stage.ErrRefused) || errors.Is(err, vfs.ErrPlatform) {
		return outcome.Usage
	}
	return outcome.Unavailable
}

// printJSON prints one value as JSON. Fields are only ever added.
func (c *console) printJSON(v any) error {
	e := json.NewEncoder(c.streams.Out)
	e.SetEscapeHTML(false)
	e.SetIndent("", "  ")
	return e.Encode(v)
}

// logWriteError logs a failure to print the report. The exit code still reflects the runs.
func (c *console) logWriteError(err error) error {
	if err != nil && !errors.Is(err, syscall.EPIPE) {
		c.log.Error("cannot write the report", "error", err)
	}
	return nil
}

// canceled matches context.Canceled as the cause of an error.
var canceled = regexp.MustCompile(`(?m)context canceled$`)

// printError prints an error as plain text, or as a log record with --log-format json.
func (c *console) printError(text string, r outcome.Result) {
	if c.jsonLog {
		message.Failf(r.FailureCode(), "%s", text).Log(c.log, "job", r.Job, "run", r.Run, "code", int(r.Code))
		return
	}

	text = advice.RenderCause(text, r.Err(), c.spell)
	text = tableErrorsOf(r.Err()).rewrite(text, c.spell, c.detailed())
	text = canceled.ReplaceAllString(text, "interrupted")
	// A driver that tries a server with and without TLS reports the same failure for each.
	text = strings.Join(slices.Compact(strings.Split(text, "\n")), "\n")

	c.remedy = remedyFor(r.Err())
	if r.Cause() == cause.Stopped {
		c.remedy = "Repeat the command, or correct it.\n"
	}

	if r.Job != "" {
		r.Job = c.shownName(r.Job)
		text = strings.TrimPrefix(displayName(r)+": "+text, ": ")
	}
	_, _ = fmt.Fprintf(c.err, "clinkctl: %s\n", ui.EscapeLines(text))
}

// nextAfter returns the command to suggest after a result, or "". If flags fix many of its tables at once,
// that is the job with those flags. A key is not repeated, since it may be committed without the tables.
func (c *console) nextAfter(r outcome.Result) string {
	if r.Next != nil || r.Key != "" || c.given == nil {
		return r.Next.String()
	}

	flags := tableErrorsOf(r.Err()).flags(c.asFlags)
	if len(flags) == 0 {
		return ""
	}
	return strings.TrimSpace(fmt.Sprint(c.given.Run(), " ", strings.Join(flags, " "), " ", c.stateFlags))
}

// printNext prints the suggested next command, if any.
func (c *console) printNext(next string) {
	switch {
	case next == "":
	case c.jsonLog:
		c.log.Info("next", "command", next)
	default:
		_, _ = fmt.Fprintf(c.err, "next: %s\n", ui.EscapeLine(next))
	}
}

// concludeChecks sets the exit code of verify or doctor, and returns a function that prints the
// summary of a failure.
func (c *console) concludeChecks(problems int) func() {
	if problems == 0 {
		return func() {}
	}
	c.code = outcome.NeedsIntervention
	return func() {
		c.printError("found "+ui.Plural(int64(problems), "problem", "problems"), outcome.Result{Code: c.code})
	}
}
