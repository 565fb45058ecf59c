package cli

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/status"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
)

func newHistoryCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "history JOB.yaml|JOB|DESTINATION",
		Short: "List a job's exports, failures and missing dates",
		Long: "List a job's exports, oldest first. Finished exports are read from the destinations, and unfinished runs and " +
			"failed attempts from the state directory. If the keys are hours, days or months, the keys that are missing " +
			"between the first and the last are listed too. This changes nothing.\n\n" +
			"If a destination or the state cannot be read, the command lists what it can read, leaves out the missing keys, " +
			"and fails.",
		Example: "  clinkctl history orders.yaml\n  clinkctl history out/ --json",
		Args:    usageArgs(cobra.ExactArgs(1)),
		RunE:    func(cmd *cobra.Command, args []string) error { return runHistory(a, cmd, args[0]) },
	}
	addScopeFlags(cmd)
	addSince(cmd)
	return cmd
}

// historyJSON is the output of history --json.
type historyJSON struct {
	Code  outcome.Code `json:"code"`
	Error string       `json:"error,omitempty"`
	status.History
}

func runHistory(a *app, cmd *cobra.Command, arg string) error {
	scope, w, err := a.parseScope(cmd, arg, "", true)
	if err != nil {
		return err
	}

	var h status.History
	a.examine(w, func(ctx context.Context, e *pipeline.Engine, activity *history.Activity) {
		exports, unread := pastExports(ctx, e, scope, activity)
		h, err = status.ReadHistory(e, scope, exports)
		err = errors.Join(unread, err)
	})

	// After an error, a key that seems to be missing may only be unreadable, so list no gaps.
	if err != nil {
		h.Gaps = []status.Gap{}
		if len(h.Entries) == 0 {
			return err
		}
	}

	if !wantsJSON(cmd) {
		return errors.Join(ui.WriteAll(a.streams.Out, h.Text()), err)
	}

	out := historyJSON{Code: outcome.CodeOf(err), History: h}
	a.code = out.Code
	if err != nil {
		out.Error = err.Error()
	}
	return a.printJSON(out)
}

// pastExports asks the scope's destinations. A job name without runs has none to ask.
func pastExports(ctx context.Context, e *pipeline.Engine, scope history.Scope, activity *history.Activity) ([]history.Export, error) {
	if scope.Plan == nil && scope.Destination == nil {
		if runs, err := e.Store().RecentRuns(scope.Job); err != nil || len(runs) == 0 {
			message.Warnf("incomplete_view", "the state has no run that leads to the job's destinations; to see their exports, pass the job file or a destination").
				Log(e.Log)
			return nil, err
		}
	}
	return e.Scanner().Exports(ctx, scope, activity)
}
