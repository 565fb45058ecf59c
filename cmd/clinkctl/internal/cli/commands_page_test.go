//go:build !slim

package cli

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/internal/message/manual"
)

const commandsIntro = `# Commands

` + generatedNote + `

` + "`clinkctl COMMAND --help`" + ` prints the same for one command, and ` + "`clinkctl help flags`" + ` every flag of a job. A flag that several commands take is described
once, under [Shared flags](#shared-flags). For the exit codes, see [Recovery](../operations/recovery.md#exit-codes).
The [glossary](../concepts.md#glossary) defines the terms that the descriptions use.
`

// flagUse is a flag with the commands in which it has the same meaning.
type flagUse struct {
	*pflag.Flag
	commands []string
}

// commandsPage renders the command reference.
func commandsPage() string {
	commands := pageCommands()
	uses := flagUses(commands)
	var page strings.Builder
	page.WriteString(commandsIntro + "\n| Command | Purpose |\n|---|---|\n")
	for _, cmd := range commands {
		fmt.Fprintf(&page, "| [`%s`](#%s) | %s |\n", commandName(cmd), strings.ReplaceAll(commandName(cmd), " ", "-"), cmd.Short)
	}
	for _, cmd := range commands {
		writeCommand(&page, cmd, uses)
	}
	writeSharedFlags(&page, slices.DeleteFunc(uses, func(u *flagUse) bool { return len(u.commands) == 1 }))
	return page.String()
}

// pageCommands returns the commands that do something, by their group in the help.
func pageCommands() []*cobra.Command {
	commands := slices.DeleteFunc(allCommands(), (*cobra.Command).HasSubCommands)
	group := func(cmd *cobra.Command) int {
		groups, id := cmd.Root().Groups(), cmp.Or(cmd.GroupID, cmd.Parent().GroupID)
		if i := slices.IndexFunc(groups, func(g *cobra.Group) bool { return g.ID == id }); i >= 0 {
			return i
		}
		return len(groups)
	}
	slices.SortStableFunc(commands, func(a, b *cobra.Command) int { return group(a) - group(b) })
	return commands
}

func commandName(cmd *cobra.Command) string {
	return strings.TrimPrefix(cmd.CommandPath(), "clinkctl ")
}

func flagUses(commands []*cobra.Command) (uses []*flagUse) {
	for _, cmd := range commands {
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			i := slices.IndexFunc(uses, func(u *flagUse) bool { return u.Name == f.Name && u.Usage == f.Usage })
			if i < 0 {
				i, uses = len(uses), append(uses, &flagUse{Flag: f})
			}
			uses[i].commands = append(uses[i].commands, commandName(cmd))
		})
	}
	return uses
}

func writeCommand(page *strings.Builder, cmd *cobra.Command, uses []*flagUse) {
	text := strings.ReplaceAll(cmp.Or(cmd.Long, cmd.Short+"."), manual.JobFile, "the [job file reference](job-file.md).")
	text = regexp.MustCompile(`(?m)^  (.*)$`).ReplaceAllString(text, "    $1") // preformatted
	fmt.Fprintf(page, "\n## %s\n\n`%s`\n\n%s\n\n```bash\n%s\n```\n", commandName(cmd), cmd.UseLine(), text,
		regexp.MustCompile(`(?m)^  `).ReplaceAllString(cmd.Example, ""))
	header := "\n| Flag | Description |\n|---|---|\n"
	for _, u := range uses {
		if slices.Equal(u.commands, []string{commandName(cmd)}) {
			fmt.Fprintf(page, "%s| %s | %s |\n", header, u.syntax(), u.description())
			header = ""
		}
	}
}

// writeSharedFlags lists flags under the topics of run --help.
func writeSharedFlags(page *strings.Builder, uses []*flagUse) {
	var jobCommands []string
	for _, u := range uses {
		if u.Name == "columns" {
			jobCommands = u.commands
		}
	}
	fmt.Fprintf(page, "\n## Shared flags\n\n*Job* stands for the commands that take a whole job: `%s`.\n", strings.Join(jobCommands, "`, `"))
	page.WriteString("They also take the flags in the [job file reference](job-file.md), and `guess` takes those that describe the source.\n")
	uses = slices.DeleteFunc(uses, func(u *flagUse) bool {
		isSetting := slices.ContainsFunc(config.JobKeys(), func(o config.Option) bool { return o.Flag != config.FileOnly && o.Name() == u.Name })
		return isSetting && strings.TrimSuffix(u.takenBy(jobCommands), ", guess") == "*job*"
	})
	section := func(title string, names []string) {
		header := "\n### " + title + "\n\n| Flag | Commands | Description |\n|---|---|---|\n"
		for _, name := range names {
			uses = slices.DeleteFunc(uses, func(u *flagUse) bool {
				if u.Name == name {
					fmt.Fprintf(page, "%s| %s | %s | %s |\n", header, u.syntax(), u.takenBy(jobCommands), u.description())
					header = ""
				}
				return u.Name == name
			})
		}
	}
	for _, topic := range flagGroups {
		section(topic.title, strings.Fields(topic.flags))
	}
	var rest []string
	for _, u := range uses {
		rest = append(rest, u.Name)
	}
	section("Other", rest)
}

// takenBy lists the flag's commands, with one word for jobCommands if it has them all.
func (u *flagUse) takenBy(jobCommands []string) string {
	others := slices.DeleteFunc(slices.Clone(u.commands), func(name string) bool { return slices.Contains(jobCommands, name) })
	if len(others)+len(jobCommands) != len(u.commands) {
		return strings.Join(u.commands, ", ")
	}
	return strings.Join(append([]string{"*job*"}, others...), ", ")
}

func (u *flagUse) syntax() string {
	value, _ := pflag.UnquoteUsage(u.Flag)
	text := code(strings.TrimSpace("--" + u.Name + " " + value))
	if u.Shorthand != "" {
		text = code("-"+u.Shorthand) + ", " + text
	}
	return inTable(text)
}

func (u *flagUse) description() string {
	if slices.Contains([]string{"", "0", "0s", "false", "[]"}, u.DefValue) {
		return inTable(u.Usage)
	}
	return inTable(config.WithNote(u.Usage, "default "+u.DefValue))
}
