package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/job"
	"github.com/clinkctl/clinkctl/stage"
)

// printHint ends the output with the next command or a hint for the exit code. Errors with codes 5
// and 65 already contain their advice.
func (c *console) printHint(cmd *cobra.Command, err error) {
	c.printRedoHint()
	if c.shorthand != nil && c.shorthand.mayBeMirror && !startsRuns(cmd) && !c.jsonLog && !c.quiet {
		_, _ = fmt.Fprintln(c.err, "These arguments describe an export of all tables. For a mirror, add --mirror.")
	}

	hint := ""
	switch {
	case c.next != "" || c.jsonLog:
	case cmd.Name() == "status":
		if c.shorthand != nil && c.code == outcome.Usage {
			hint = c.remedy
		}
	case c.code == outcome.Unavailable && startsRuns(cmd) && !c.exported:
		hint = "No data was written. " + cmp.Or(c.remedy, "Fix the error and retry.\n")
	case c.code == outcome.Unavailable:
		hint = c.remedy
	case c.code == outcome.Usage:
		hint = cmp.Or(usageHint(cmd, err), c.remedy)
	case c.code == outcome.NeedsIntervention && slices.Contains([]string{"verify", "doctor", loadCommand}, cmd.Name()):
		hint = fmt.Sprintf("see: %s --help\n", cmd.CommandPath())
	case c.code == outcome.Incomplete || c.code == outcome.NeedsIntervention:
		hint = fmt.Sprintln("see:", shell.Format("clinkctl status %s", c.stateFlags))
	}
	_, _ = fmt.Fprint(c.err, hint)
	c.printNext(c.next)
}

// remedyFor says what to do about a common error whose text comes from a server or the system, and so has
// no advice. It returns "" for any other.
func remedyFor(err error) string {
	reply, _ := errors.AsType[cause.Reply](err)

	switch {
	case reply.Cause == cause.Authentication:
		return "Check the database user and its password.\n"
	case reply.Cause == cause.MissingDatabase:
		return "Check the name of the database or schema.\n"
	case reply.Cause == cause.MissingTable:
		return "Check the table's name. Given only a database's URL, clinkctl preview lists its tables.\n"
	case reply.Cause == cause.Privilege && !advice.Textf("%v", err).HasSQL():
		return "Have an administrator grant the missing privilege to the job's database user.\n"
	case errors.Is(err, syscall.ECONNREFUSED):
		return "Check that the server is running at that host and port.\n"
	case errors.Is(err, stage.ErrNoMatch):
		return "Check the source's path, or retry when its files have arrived.\n"
	}
	return ""
}

// usageHint says what to do about an invalid job file or command line. For a job file, it names no other
// command, because the job may be valid only with this one's --key, --var and other flags.
func usageHint(cmd *cobra.Command, err error) string {
	isInJobFile := func(p job.Problem) bool { return config.IsJobFile(p.Place.Name) && !p.Flag }
	if problems, ok := errors.AsType[*job.Problems](err); ok && slices.ContainsFunc(problems.List, isInJobFile) {
		if cmd.Name() == "run" {
			return "Fix the job file and repeat the command. To check it without exporting, add --dry-run.\n"
		}
		return "Fix the job file and repeat the command.\n"
	}

	if _, ok := errors.AsType[config.UsageError](err); ok {
		return fmt.Sprintf("see: %s --help\n", cmd.CommandPath())
	}
	return ""
}

// storedCommand begins a suggestion that an earlier command has stored, along with its directory.
const storedCommand = "`cd "

// warningText returns a warning in the terms of the command line, and the parts of it to paste.
func (c *console) warningText(ctx context.Context, plain string) (text string, toPaste []string) {
	whole := advice.Plain(plain)
	if m, ok := message.Logged(ctx); ok {
		whole = m.Whole()
	}

	text = whole.In(func(s advice.Setting) string {
		words := c.spell(s)
		toPaste = append(toPaste, words)
		return words
	})
	if c.given != nil {
		toPaste = append(toPaste, c.given.Without(mirrorCommand).Words().String())
	}
	if strings.Contains(text, storedCommand) {
		toPaste = append(toPaste, storedCommand)
	}
	return text, toPaste
}

// sectionFlags stand for the required sections if there is no job file.
var sectionFlags = map[string]string{"source": "--from", "sinks": "--to"}

// problemText formats a validation error. One about a flag omits the setting's job file path.
func (c *console) problemText(p job.Problem) string {
	local := *c // an invalid job has no plan, but the problem's path may lead to a connector
	local.connectors = []string{p.Path[:max(0, strings.LastIndexByte(p.Path, '.'))]}
	p.Text = advice.Plain(p.Text.In(local.spell))
	if slices.ContainsFunc(config.JobOptions(), func(o config.Option) bool { return o.Path == p.Path && p.Place.Name == "--"+o.Name() }) {
		p.Path = ""
	}
	if c.shorthand != nil && (p.Path == "source.path" || p.Path == firstDestination) { // the place names the argument
		p.Path = ""
	}
	if flag := sectionFlags[p.Path]; flag != "" && p.Place.Name == "" {
		p.Path = flag
	}
	return p.String()
}
