package cli

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
)

// commandSynonyms maps the commands of other tools to ours.
var commandSynonyms = map[string]string{
	"backfill": "run --keys FIRST..LAST", "copy": "export", "cp": "export", "convert": "export",
	"import": "export", "dump": "export", "sync": "mirror", "replicate": "mirror",
	"prune": "forget", "delete": "forget", "head": "preview", "cat": "export SOURCE -", "logs": "history", "validate": "plan",
}

// flagSynonyms maps the flags of other tools to ours, and to a command that has it.
var flagSynonyms = map[string]struct{ command, flag string }{
	"force":        {"run", "overwrite"},
	"full-refresh": {"run", "overwrite"},
	"limit":        {"preview", "rows"},
	"older-than":   {"forget", "keep-within"},
	"source":       {"run", "from"},
	"input":        {"run", "from"},
	"destination":  {"run", "to"},
	"table":        {"preview", "from-table"},
	"output":       {"run", "to"},
}

func commandNames(parent *cobra.Command) (names []string) {
	for _, c := range parent.Commands() {
		names = append(names, c.Name())
	}
	return names
}

// checkCommandLine finds the mistakes that the parser would accept or blame on something else: the
// parser looks at flags, including --help, before it looks at the command's name.
func checkCommandLine(root *cobra.Command, args []string) (*cobra.Command, error) {
	root.InitDefaultHelpCmd()
	cmd, rest, _ := root.Find(args) // it fails only for a command without Args
	startsWithName := len(rest) > 0 && !strings.HasPrefix(rest[0], "-") && !strings.HasPrefix(rest[0], cobra.ShellCompRequestCmd)
	if startsWithName && cmd.HasSubCommands() {
		return cmd, unknownCommand(cmd, rest)
	}
	return checkFlagValues(root, args)
}

// unknownCommand rejects an unknown subcommand.
func unknownCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	if ours, ok := commandSynonyms[args[0]]; ok && !cmd.HasParent() {
		return config.UsageErrorf("unknown command %q; use clinkctl %s", args[0], ours)
	}
	cmd.SuggestionsMinimumDistance = 2 // cobra's default, which it sets only for its own message
	if near := cmd.SuggestionsFor(args[0]); len(near) > 0 {
		return config.UsageErrorf("unknown command %q; did you mean %s?", args[0], strings.Join(near, " or "))
	}
	return config.UsageErrorf("unknown command %q; available commands: %s", args[0], strings.Join(commandNames(cmd), ", "))
}

// usageArgs turns the failures of an argument check into usage errors. They quote no argument, since it
// may be a secret.
func usageArgs(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if check(cmd, args) == nil {
			return nil
		}

		problem := "too many arguments"
		switch {
		case len(args) == 0:
			problem = "an argument is missing"
		case cmd.ValidArgs != nil && !slices.Contains(cmd.ValidArgs, args[0]):
			problem = "invalid argument"
		case len(args) > 1 && config.IsJobFile(args[1]):
			problem += "; use one command for each job file"
		case cmd.Name() == "run" && !config.IsJobFile(args[0]) && !cmd.Flags().Changed("from"):
			problem += "; for a source and a destination, use clinkctl export"
		case len(args) > 1:
			if _, err := os.Stat(args[1]); err == nil { // probably a glob that the shell expanded
				problem += "; quote globs so that the shell does not expand them: '*" + filepath.Ext(args[1]) + "'"
			}
		}
		return config.UsageErrorf("%s\nusage: %s", problem, cmd.UseLine())
	}
}

// flagError turns a flag error into a usage error.
func flagError(cmd *cobra.Command, err error) error {
	if invalid, ok := errors.AsType[*pflag.InvalidValueError](err); ok && errors.Is(err, config.ErrRepeated) {
		return config.UsageErrorf("--%s: %w", invalid.GetFlag().Name, config.ErrRepeated) // the value may be secret
	}
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok || unknown.GetSpecifiedShortnames() != "" {
		return config.UsageErrorf("%w", err)
	}

	ours, isSynonym := flagSynonyms[unknown.GetSpecifiedName()]
	switch {
	case isSynonym && cmd.Flags().Lookup(ours.flag) != nil:
		return config.UsageErrorf("%w; use --%s", err, ours.flag)
	case isSynonym && takesJob(cmd.Flags()):
		return config.UsageErrorf("%w; use clinkctl %s --%s", err, ours.command, ours.flag)
	}
	return config.UsageErrorf("%w", err)
}
