package cli

import (
	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
)

func newSchemaCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "schema",
		Short: "Print the JSON Schema for job files",
		Long: "Print the JSON Schema for job files. To use it in an editor with the YAML language server," +
			" start the job file with:\n\n" +
			"  # yaml-language-server: $schema=job.schema.json",
		Example: "  clinkctl schema > job.schema.json",
		Args:    usageArgs(cobra.NoArgs),
		RunE:    func(*cobra.Command, []string) error { return a.printJSON(config.JobSchema(a.wiring)) },
	}
}
