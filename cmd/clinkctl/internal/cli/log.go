package cli

import (
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
)

// setLog configures the logger for a --log-format value. The JSON log is read by programs, so it
// includes the protocol steps that the text log shows only with --verbose.
func (c *console) setLog(kind string) error {
	level := slog.LevelInfo
	switch {
	case c.quiet:
		level = slog.LevelWarn
	case c.verbose || kind == "json":
		level = slog.LevelDebug
	}

	switch kind {
	case "", "text":
		c.log = c.logger(ui.TextHandler(c.err, level))
	case "json":
		c.jsonLog = true
		c.log = c.logger(ui.JSONHandler(c.err, level))
	default:
		return config.InvalidChoice(logFormatOption(), kind, "text", "json")
	}
	return nil
}

func (c *console) logger(h slog.Handler) *slog.Logger {
	if !c.detailed() {
		h = c.repeats.Handler(h)
	}
	return slog.New(briefHandler{ui.Rewriting(h, c.warningText), c})
}

const verboseFlag = "verbose"

// quietFlag suits cron, which mails any output.
const quietFlag = "quiet"

func addQuiet(cmd *cobra.Command) {
	cmd.Flags().BoolP(quietFlag, "q", false, "Print only warnings and errors")
}
