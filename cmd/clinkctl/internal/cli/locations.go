package cli

import (
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/internal/names/location"
)

// A URL may hold a password, so these errors never quote their input.

// checkArguments rejects a URL given to a command that takes job files and names.
func checkArguments(cmd *cobra.Command, args []string) error {
	if slices.Contains([]string{"guess", "preview", "forget", "verify", "gc", "history", loadCommand, cobra.ShellCompRequestCmd}, cmd.Name()) {
		return nil
	}
	for _, arg := range args {
		if !location.NotPath(arg) {
			continue
		}
		if _, err := os.Stat(arg); err == nil {
			continue
		}
		if cmd.Flags().Lookup("from") != nil {
			return config.UsageErrorf("the argument must be a local job file; to export from a URL, use --from")
		}
		return config.UsageErrorf("an argument cannot be a URL or a connection string; usage: %s", cmd.UseLine())
	}
	return nil
}
