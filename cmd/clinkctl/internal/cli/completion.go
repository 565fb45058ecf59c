package cli

import (
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"
	"github.com/spf13/pflag"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/setting"
)

// addCompletions registers shell completion for job names, run IDs and flag values.
func addCompletions(a *app, root *cobra.Command) {
	for _, cmd := range root.Commands() {
		switch cmd.Name() {
		case "resume", "status", "abandon", "resolve":
			cmd.ValidArgsFunction = completeRuns(a)
		case "journal":
			for _, c := range cmd.Commands() {
				c.ValidArgsFunction = completeRuns(a)
			}
		}
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if config.IsOptionFlag(f) || f.Name == forTableFlag {
				_ = cmd.RegisterFlagCompletionFunc(f.Name, completeValue(a, f.Name)) // the flag exists
			}
		})
	}
}

// completeValue completes a flag's allowed values.
func completeValue(a *app, flag string) cobra.CompletionFunc {
	return func(*cobra.Command, []string, string) ([]cobra.Completion, cobra.ShellCompDirective) {
		switch flag {
		case progressOption().Name():
			return ui.ProgressKinds(), cobra.ShellCompDirectiveNoFileComp
		case logFormatOption().Name():
			return []string{"text", "json"}, cobra.ShellCompDirectiveNoFileComp
		case "from-tables", "exclude-tables", forTableFlag:
			return nil, cobra.ShellCompDirectiveNoFileComp
		case "format", "from-format":
			return a.formats, cobra.ShellCompDirectiveNoFileComp
		}
		keys := config.DescribedKeys(a.wiring)
		for _, o := range config.JobOptions() {
			i := slices.IndexFunc(keys, func(k setting.Key) bool { return k.Path == o.Path })
			if o.Name() == flag && i >= 0 && len(keys[i].Choices) > 0 {
				return keys[i].Choices, cobra.ShellCompDirectiveNoFileComp
			}
		}
		return nil, cobra.ShellCompDirectiveDefault
	}
}

// completeRuns completes job names and run IDs, and falls back to file names.
func completeRuns(a *app) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, begun string) ([]cobra.Completion, cobra.ShellCompDirective) {
		return slices.DeleteFunc(jobsAndRuns(a, cmd), func(n string) bool { return !strings.HasPrefix(n, begun) }), cobra.ShellCompDirectiveDefault
	}
}

// jobsAndRuns lists the jobs and runs in the state, or nothing if it cannot be read.
func jobsAndRuns(a *app, cmd *cobra.Command) []cobra.Completion {
	groups, _, err := a.selectRuns(cmd, nil, []config.Option{config.StateOption()})
	if err != nil {
		return nil
	}
	e := a.engine(groups[0].session.state)
	jobs, err := e.Store().Jobs()
	if err != nil {
		return nil
	}
	var names []string
	for _, job := range jobs {
		names = append(names, job)
		runs, err := e.Store().Runs(job)
		if err != nil {
			continue // status reports the error
		}
		for _, r := range runs {
			names = append(names, string(r.Run)+"\t"+job)
		}
	}
	return names
}

func newCompletionCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "completion bash|zsh|fish",
		Short: "Print a shell completion script",
		Example: "  mkdir -p ~/.local/share/bash-completion/completions\n" +
			"  clinkctl completion bash > ~/.local/share/bash-completion/completions/clinkctl",
		ValidArgs: []string{"bash", "zsh", "fish"},
		Args:      usageArgs(cobra.MatchAll(cobra.ExactArgs(1), cobra.OnlyValidArgs)),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch args[0] {
			case "zsh":
				return cmd.Root().GenZshCompletion(a.streams.Out)
			case "fish":
				return cmd.Root().GenFishCompletion(a.streams.Out, true)
			}
			return cmd.Root().GenBashCompletionV2(a.streams.Out, true)
		},
	}
}

func newManCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:     "man DIR",
		Short:   "Write man pages to a directory",
		Example: "  clinkctl man ~/.local/share/man/man1",
		Args:    usageArgs(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := os.MkdirAll(args[0], 0o777); err != nil {
				return err
			}
			root := cmd.Root()
			for _, c := range root.Commands() {
				describeCommand(c, a.wiring)
			}
			root.DisableAutoGenTag = true
			return doc.GenManTree(root, &doc.GenManHeader{Title: "CLINKCTL", Section: "1", Source: "clinkctl " + buildInfo().Version}, args[0])
		},
	}
}
