package cli

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/job"
)

// printHint ends the output with the next command or a hint for the exit code. Errors with codes 5
// and 65 already contain their advice.
func (c *console) printHint(cmd *cobra.Command, err error) {
	hint := ""
	switch {
	case c.next != "" || c.jsonLog || cmd.Name() == "status":
	case c.code == pipeline.Unavailable && cmd.Name() == "run" && !c.exported:
		hint = "No data was written. Fix the error and retry.\n"
	case c.code == pipeline.Usage:
		hint = usageHint(cmd, err)
	case c.code == pipeline.NeedsIntervention && (cmd.Name() == "verify" || cmd.Name() == "doctor"):
		hint = fmt.Sprintf("see: %s --help\n", cmd.CommandPath())
	case c.code == pipeline.Incomplete || c.code == pipeline.NeedsIntervention:
		hint = "see: clinkctl status\n"
	}
	_, _ = fmt.Fprint(c.err, hint)
	c.printNext(c.next)
}

// jobFileArg returns the job file's path as it appears on the command line.
func jobFileArg(cmd *cobra.Command, base string) string {
	for _, arg := range cmd.Flags().Args() {
		if path.Base(arg) == base {
			return arg
		}
	}
	return base
}

// usageHint points to plan for an invalid job file and to --help for an invalid command line.
func usageHint(cmd *cobra.Command, err error) string {
	if problems, ok := errors.AsType[*job.Problems](err); ok {
		for _, p := range problems.List {
			if config.IsJobFile(p.Place.Name) && !p.Flag {
				return fmt.Sprintf("Fix the job file, then check it with: clinkctl plan %s\n", ui.ShellQuote(jobFileArg(cmd, p.Place.Name)))
			}
		}
	}
	if _, ok := errors.AsType[config.UsageError](err); ok {
		return fmt.Sprintf("see: %s --help\n", cmd.CommandPath())
	}
	return ""
}

// forUser rewrites the hints in an error or warning in the terms of the command line.
func (c *console) forUser(message string) string { return c.withJob(c.withSettingNames(message)) }

// jobMention matches pipeline.JobArguments in a suggested command.
var jobMention = regexp.MustCompile(`\bclinkctl (run|position|history) ` + regexp.QuoteMeta(pipeline.JobArguments) + `( --key .* --commit run| --on-changed-file export)?`)

// These flags would conflict with those that a suggested command adds.
var (
	commitFlag      = regexp.MustCompile(`(^| )--commit checkpoint\b`)
	changedFileFlag = regexp.MustCompile(`(^| )--(on-changed-file |set on_changed_file=)fail\b`)
)

// withJob fills the command line's job file and flags into the commands that a message suggests.
func (c *console) withJob(message string) string {
	return jobMention.ReplaceAllStringFunc(message, func(match string) string {
		job := cmp.Or(c.jobText, pipeline.JobArguments)
		if strings.HasSuffix(match, " --commit run") {
			job = commitFlag.ReplaceAllString(job, "")
		}
		if strings.HasSuffix(match, " --on-changed-file export") {
			job = changedFileFlag.ReplaceAllString(job, "")
		}
		return strings.Replace(match, pipeline.JobArguments, job, 1)
	})
}

// nameJob applies withJob to results.
func (c *console) nameJob(results []pipeline.Result) {
	for i, r := range results {
		results[i].Error, results[i].Next = c.withJob(r.Error), c.withJob(r.Next)
		for j, w := range r.Warnings {
			r.Warnings[j] = c.withJob(w)
		}
	}
}

// problemText formats a validation error. One about a flag omits the setting's job file path.
func (c *console) problemText(p job.Problem) string {
	local := *c // an invalid job has no plan, but the problem's path may lead to a connector
	local.connectors = []string{p.Path[:max(0, strings.LastIndexByte(p.Path, '.'))]}
	p.Text = local.forUser(p.Text)
	if slices.ContainsFunc(config.JobOptions(), func(o config.Option) bool { return o.Path == p.Path && p.Place.Name == "--"+o.Name() }) {
		p.Path = ""
	}
	return p.String()
}
