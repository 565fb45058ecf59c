package cli

import (
	"cmp"
	"time"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

func addSince(cmd *cobra.Command) {
	cmd.Flags().String("since", "", "Include only the runs that began at or after this `time`: an age such as 7d, a UTC date, an RFC 3339 time or a run ID")
}

// parseSince returns the lowest run ID that --since selects, or "" without the flag.
func parseSince(cmd *cobra.Command, now time.Time) (runstate.Token, error) {
	if !cmd.Flags().Changed("since") {
		return "", nil
	}
	text := cmd.Flags().Lookup("since").Value.String()
	if run, err := runstate.ParseToken(text); err == nil {
		return run, nil
	}
	if age, err := parseDays(cmp.Or(text, "?")); err == nil {
		return plan.NextRun(now.Add(-age)), nil
	}
	for _, layout := range []string{time.DateOnly, time.RFC3339} {
		if at, err := time.Parse(layout, text); err == nil {
			return plan.NextRun(at), nil
		}
	}
	return "", config.UsageErrorf("--since must be an age such as 7d or 36h, a date, a time such as 2026-12-24T00:00:00Z or a run ID, got %q", text)
}
