package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/message/manual"
	"github.com/clinkctl/clinkctl/setting"
)

func newInitCommand(a *app) *cobra.Command {
	var mirror bool
	cmd := &cobra.Command{
		Use:   "init [FILE]",
		Short: "Create a commented job file",
		Long: "Create a job file (default: job.yaml) that describes every top-level setting. An existing " +
			"file is never overwritten.",
		Example: "  clinkctl init orders.yaml\n  clinkctl init --mirror mirror.yaml",
		Args:    usageArgs(cobra.MaximumNArgs(1)),
		RunE:    func(_ *cobra.Command, args []string) error { return runInit(a, args, mirror) },
	}
	cmd.Flags().BoolVar(&mirror, "mirror", false, "Write a short production job that mirrors a database instead")
	return cmd
}

func runInit(a *app, args []string, mirror bool) error {
	name := "job.yaml"
	if len(args) > 0 {
		name = args[0]
	}

	text := a.starterJob(name)
	instruction := "Edit it to set the source and destination."
	next := "clinkctl plan "
	if mirror {
		text = mirrorJob(name)
		instruction = "Set SOURCE_URL and MIRROR_URL to the URLs of the two databases."
		next = "clinkctl doctor "
	}

	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
	if errors.Is(err, fs.ErrExist) {
		return config.UsageErrorf("%s already exists; choose another name", name)
	}
	if err != nil {
		return fmt.Errorf("write job file: %w", err)
	}
	_, err = file.WriteString(text)
	if err := errors.Join(err, file.Close()); err != nil {
		return fmt.Errorf("write job file: %w", err)
	}

	a.next = next + ui.ShellQuote(name)
	_, err = fmt.Fprintf(a.streams.Out, "Created %s. %s\n", name, instruction)
	return err
}

// schemaLine points editors at the job file's JSON Schema.
const schemaLine = "# yaml-language-server: $schema=" + manual.JobSchema + "\n"

const starterHeader = `# A clinkctl job. All settings: ` + manual.JobFile + `
#
#   clinkctl plan %[1]s       validates this file and shows what a run would do
#   clinkctl preview %[1]s    shows the first rows
#   clinkctl run %[1]s --key '{date-1}'

source:
  path: in/*.csv                 # s3://bucket/in/*.csv, gs://..., az://..., hdfs://..., sftp://user@host/...
  # columns:                     # default: inferred from a sample; clinkctl guess 'in/*.csv' prints them
  #   - {name: id, type: int64, required: true}
  #   - {name: amount, type: "decimal(18,2)"}
sinks:
  - to: out/                     # a directory; s3://bucket/out, gs://..., az://..., hdfs://..., sftp://user@host/...
    format: parquet              # csv, ndjson

# To publish nothing if an export has fewer than half of the previous one's rows:
# checks: ["count(*) >= 0.5 * previous_count"]

# To export many tables of a database from one snapshot, use these instead:
#   source: {path: "sqlite://app.db", tables: ["*"], exclude_tables: ["tmp_*"]}
#   sinks: [{to: "out/{table}/", format: parquet}]
#   tables: [{match: orders, where: "amount > 0"}]
# If an application uses the PostgreSQL or MySQL source, keep its migrations from waiting for a whole export:
#   yield_after: 5s

# Optional settings, with their defaults where they have a fixed one.
`

// starterJob renders the job file that init creates.
func (a *app) starterJob(name string) string {
	var text strings.Builder
	text.WriteString(schemaLine)
	fmt.Fprintf(&text, starterHeader, ui.ShellQuote(name))

	// List the top-level and checkpoint settings that take a single value.
	keys := config.DescribedKeys(a.wiring)
	section := ""
	for _, o := range config.JobKeys() {
		i := slices.IndexFunc(keys, func(k setting.Key) bool { return k.Path == o.Path })
		above, key := config.SplitPath(o.Path)
		if o.Path == config.DefaultsKey {
			continue
		}
		isInShownSection := above == "" || above == "checkpoint"
		if i < 0 || !isInShownSection {
			continue
		}
		described := keys[i]
		if slices.Contains(described.Takes, setting.Mapping) || slices.Contains(described.Takes, setting.List) {
			continue
		}

		if above != section && above != "" {
			fmt.Fprintf(&text, "# %s:\n", above)
		}
		section = above
		if above != "" {
			key = "  " + key
		}

		value := "..."
		if described.Default != "" {
			value = flowYAML(config.TypedDefault(described.Default))
		} else if len(described.Choices) == 1 {
			value = flowYAML(config.TypedDefault(described.Choices[0]))
		}
		fmt.Fprintf(&text, "# %-26s # %s\n", key+": "+value, config.UsageOf(setting.Key{Help: o.Help, Takes: described.Takes, Choices: described.Choices}))
	}
	return text.String()
}
