package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/wiring"
)

// flagAliases maps alternative flag names to the names that the flags are registered under.
var flagAliases = map[string]string{
	"because":     "reason",
	"parallelism": "subtasks",
}

func resolveAlias(_ *pflag.FlagSet, name string) pflag.NormalizedName {
	return pflag.NormalizedName(cmp.Or(flagAliases[name], name))
}

// helpWidth returns the width of the terminal, or 80 columns if there is none.
func (a *app) helpWidth() int {
	if s, ok := ui.ScreenOf(a.streams.Out, a.wiring.Getenv); ok {
		return min(s.Width, 120)
	}
	return 80
}

// setHelp makes the help of every command fit helpWidth.
func setHelp(a *app, root *cobra.Command) {
	standard := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		width := a.helpWidth()
		describeCommand(cmd, a.wiring)
		hideBoolValues(cmd.Flags())
		if shorthandFlags[cmd.Name()] != nil {
			_ = a.logWriteError(ui.WriteAll(a.streams.Out, shorthandHelp(cmd, width))) // always nil
			return
		}
		if takesJob(cmd.Flags()) && slices.Contains(args, "-h") && !slices.Contains(args, "--help") {
			_ = a.logWriteError(ui.WriteAll(a.streams.Out, briefHelp(cmd))) // always nil
			return
		}

		cmd.Long = wordWrap(cmp.Or(cmd.Long, cmd.Short), width)
		if cmd.HasSubCommands() {
			standard(cmd, args)
			return
		}

		text := fmt.Sprintf("%s\n\nUsage:\n  %s\n", cmd.Long, cmd.UseLine())
		if cmd.HasExample() {
			text += "\nExamples:\n" + cmd.Example + "\n"
		}
		_ = a.logWriteError(ui.WriteAll(a.streams.Out, text+flagHelp(cmd.Flags(), width))) // always nil
	})
}

// hideBoolValues makes pflag list a boolean flag as --json instead of --json[=true|false].
func hideBoolValues(flags *pflag.FlagSet) {
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Value.Type() == "bool" {
			f.Value = struct{ pflag.Value }{f.Value} // without the method IsBoolFlag
		}
	})
}

// takesJob reports whether a command documents the flags that describe a whole job.
func takesJob(flags *pflag.FlagSet) bool {
	f := flags.Lookup("columns")
	return f != nil && !f.Hidden
}

// flagHelp lists flags, grouped by topic if the command describes a whole job.
func flagHelp(flags *pflag.FlagSet, width int) string {
	if !takesJob(flags) {
		return "\nFlags:\n" + flags.FlagUsagesWrapped(width)
	}
	text := topicHelp(flags, "", width) + "\nMore flags, with clinkctl help TOPIC:\n"
	for _, g := range flagGroups {
		if g.topic != "" && g.in(flags).HasAvailableFlags() {
			text += fmt.Sprintf("  %-12s %s flags\n", g.topic, g.title)
		}
	}
	return text + fmt.Sprintf("  %-12s All flags of run\n", allTopics)
}

// topicHelp lists the flags of a topic.
func topicHelp(flags *pflag.FlagSet, topic string, width int) string {
	hideBoolValues(flags)

	var text strings.Builder
	for _, g := range flagGroups {
		if g.topic == topic || topic == allTopics {
			fmt.Fprintf(&text, "\n%s flags:\n%s", g.title, g.in(flags).FlagUsagesWrapped(width))
		}
	}
	return text.String()
}

// in returns those of the group's flags that a command has, in the group's order.
func (g flagGroup) in(flags *pflag.FlagSet) *pflag.FlagSet {
	set := &pflag.FlagSet{}
	for name := range strings.FieldsSeq(g.flags) {
		if f := flags.Lookup(name); f != nil {
			set.AddFlag(f)
		}
	}
	return set
}

func flagNames(flags *pflag.FlagSet) (names []string) {
	flags.VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	return names
}

// wordWrap breaks ASCII text at spaces to fit width. Indented lines are preformatted.
func wordWrap(text string, width int) string {
	var lines []string
	for line := range strings.SplitSeq(text, "\n") {
		for len(line) > width {
			i := strings.LastIndexByte(line[:width+1], ' ')
			if i < 0 || line[0] == ' ' {
				break
			}
			lines = append(lines, line[:i])
			line = line[i+1:]
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, "\n")
}

// describeCommand completes the help of a command's flags. It is too slow to do on every start.
func describeCommand(cmd *cobra.Command, w wiring.Wiring) {
	config.DescribeFlags(cmd.Flags(), w)
	for alias, name := range flagAliases {
		if f := cmd.Flags().Lookup(name); f != nil {
			f.Usage = config.WithNote(f.Usage, "alias: --"+alias)
		}
	}
}
