package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
)

// flagGroup is a section of the help of the commands that take a job.
type flagGroup struct {
	topic string // the argument of `clinkctl help` that shows it; "" if --help does
	title string
	flags string
}

// flagGroups has every flag of run, plan, preview and doctor.
var flagGroups = []flagGroup{
	{"", "Source", "from from-table from-tables query from-command from-format columns type where select"},
	{"", "Destination", "to format output-compression partition-by table create-table mode primary-key on-schema-change"},
	{"", "Job", "name key keys overwrite state timeout var set dry-run"},
	{"", "Incremental export", "mirror incremental cursor lag"},
	{"", "Output", "rows for-table summary json quiet verbose help"},
	{"csv", "CSV dialect and repair", "sheet delimiter output-delimiter null encoding no-header skip skip-after-header skip-footer repeated-headers trailing-delimiter mixed-line-ends dump"},
	{"files", "File layout and replacement", "json-records compression hive-partitioning max-file-bytes layout marker replace"},
	{"tables", "Database and upsert", "exclude-tables accept-row-security zero-dates replace-where delete-missing version-column queue staging"},
	{"incremental", "Position and change data capture (CDC)", "start-from cursor-zone min-age on-changed-file archive-to failed-to create-slot slot step-bytes resync"},
	{"validation", "Data check and invalid input", "check skip-checks on-bad-row on-constraint rejects-to max-rejects on-empty expect-rows min-rows on-source-change"},
	{"recovery", "Commit and recovery", "guarantee commit again owns on-pending wait lease grace commit-wait max-run max-downtime"},
	{"monitoring", "Progress, log and metrics", "progress log-format events metrics-file"},
	{"tuning", "Parallelism and checkpoint", "subtasks workers checkpoint-bytes checkpoint-rows checkpoint-interval source-split-bytes max-folders sample-rows"},
	{"cluster", "Temporal cluster", "temporal detach temporal-namespace temporal-task-queue temporal-api-key " +
		"temporal-tls temporal-tls-ca temporal-tls-cert temporal-tls-key temporal-tls-server-name"},
}

// allTopics is the topic that shows every group.
const allTopics = "flags"

// idleFlags are the topics and flags that a command accepts only so that it takes the arguments of run.
var idleFlags = map[string]struct{ topics, flags string }{
	"plan":   {"", "timeout wait progress events metrics-file"},
	"doctor": {"cluster", "timeout wait events metrics-file"},
	"preview": {"incremental recovery monitoring cluster", "output-compression create-table overwrite timeout mirror json verbose " +
		"max-file-bytes layout marker replace delete-missing version-column queue staging on-constraint on-empty expect-rows min-rows check skip-checks on-source-change " +
		"subtasks workers checkpoint-bytes checkpoint-rows checkpoint-interval source-split-bytes max-folders"},
}

func hideIdleFlags(cmd *cobra.Command) {
	idle := idleFlags[cmd.Name()]
	for _, g := range flagGroups {
		if slices.Contains(strings.Fields(idle.topics), g.topic) {
			idle.flags += " " + g.flags
		}
	}
	for name := range strings.FieldsSeq(idle.flags) {
		_ = cmd.Flags().MarkHidden(name) // fails for a flag that only run has
	}
}

// addHelpTopics makes the help command take a topic as well as a command.
func addHelpTopics(a *app, root *cobra.Command) {
	topics := []string{allTopics}
	for _, g := range flagGroups {
		if g.topic != "" {
			topics = append(topics, g.topic)
		}
	}

	help := &cobra.Command{
		Use:       "help [COMMAND|TOPIC]",
		Short:     "Show the help of a command, or more flags of run by topic",
		Long:      "Show the help of a command, or the flags of run for one of these topics: " + strings.Join(topics, ", ") + ".",
		ValidArgs: append(commandNames(root), topics...),
	}
	help.RunE = func(_ *cobra.Command, args []string) error {
		if len(args) > 0 && slices.Contains(topics, args[0]) {
			run, _, _ := root.Find([]string{"run"}) // it exists
			describeCommand(run, a.wiring)
			return ui.WriteAll(a.streams.Out, strings.TrimPrefix(topicHelp(run.Flags(), args[0], a.helpWidth()), "\n"))
		}

		cmd, rest, _ := root.Find(args) // it fails only for a command without Args
		if err := unknownCommand(cmd, rest); err != nil && cmd.HasSubCommands() {
			return config.UsageErrorf("%w\nhelp topics: %s", err, strings.Join(topics, ", "))
		}
		cmd.InitDefaultHelpFlag()
		return cmd.Help()
	}
	root.SetHelpCommand(help)
}
