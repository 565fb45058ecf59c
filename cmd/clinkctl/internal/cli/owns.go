package cli

import (
	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/pipeline/job"
)

// ownsFlag adds to the job file's owns. Unlike other flags, it does not replace the setting.
const ownsFlag = "owns"

func addOwns(cmd *cobra.Command) {
	cmd.Flags().StringArray(ownsFlag, nil, "Treat another job's exports as this job's, so that --overwrite or forget may delete them; `RUN|JOB` is one run ID or a job name. Repeat it for several")
}

func parseOwns(cmd *cobra.Command) ([]string, error) {
	owns, err := cmd.Flags().GetStringArray(ownsFlag)
	if err != nil {
		return nil, err
	}
	if err := job.CheckOwns(owns); err != nil {
		return nil, config.UsageErrorf("--owns takes a run ID or a job name: %w", err)
	}
	return owns, nil
}
