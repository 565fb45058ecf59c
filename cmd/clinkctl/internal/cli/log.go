package cli

import (
	"context"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/format"
)

// setLog configures the logger for a --log-format value. The JSON log is read by programs, so it
// includes the protocol steps that the text log shows only with --verbose.
func (a *app) setLog(kind string) error {
	level := slog.LevelInfo
	switch {
	case a.quiet:
		level = slog.LevelWarn
	case a.verbose || kind == "json":
		level = slog.LevelDebug
	}
	switch kind {
	case "", "text":
		a.log = slog.New(textHandler(a.err, level))
	case "json":
		a.log = slog.New(slog.NewJSONHandler(a.err, &slog.HandlerOptions{Level: level, ReplaceAttr: debugAsInfo}))
		a.jsonLog = true
	default:
		return badChoice(logFormatOption(), kind, "text", "json")
	}
	return nil
}

// debugAsInfo limits the JSON log to the levels its consumers expect: INFO, WARN and ERROR.
func debugAsInfo(_ []string, a slog.Attr) slog.Attr {
	if a.Key == slog.LevelKey && a.Value.Any() == slog.LevelDebug {
		return slog.Any(a.Key, slog.LevelInfo)
	}
	return a
}

const verboseFlag = "verbose"

// quietFlag suits cron, which mails any output.
const quietFlag = "quiet"

func addQuiet(cmd *cobra.Command) {
	cmd.Flags().BoolP(quietFlag, "q", false, "Print only warnings and errors")
}

// textHandler returns a compact handler on a terminal and a key=value handler elsewhere.
func textHandler(t *terminal, level slog.Level) slog.Handler {
	if s, draws := screenOf(t.out, t.getenv); draws {
		return terminalHandler{out: t, screen: s, level: level}
	}
	return slog.NewTextHandler(t, &slog.HandlerOptions{Level: level})
}

// terminalHandler logs to a terminal: time of day, message, attributes.
type terminalHandler struct {
	out    *terminal
	screen screen
	level  slog.Level
	attrs  []slog.Attr // added to every line
}

// Enabled implements slog.Handler.
func (l terminalHandler) Enabled(_ context.Context, level slog.Level) bool {
	return level >= l.level
}

// WithAttrs implements slog.Handler.
func (l terminalHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	l.attrs = slices.Concat(l.attrs, attrs)
	return l
}

// WithGroup implements slog.Handler. Groups are not shown.
func (l terminalHandler) WithGroup(string) slog.Handler { return l }

// Handle writes a line.
func (l terminalHandler) Handle(_ context.Context, r slog.Record) error {
	text, colour := escapeLines(r.Message), ""
	switch {
	case r.Level >= slog.LevelError:
		text, colour = "error: "+text, red
	case r.Level >= slog.LevelWarn:
		text, colour = "warning: "+text, yellow
	}
	var details strings.Builder
	add := func(a slog.Attr) bool {
		value := a.Value.Resolve().String()
		if value == "" || strings.ContainsAny(value, ` "`) || escapeLine(value) != value {
			value = strconv.Quote(value)
		}
		details.WriteString(" " + a.Key + "=" + value)
		return true
	}
	for _, a := range l.attrs {
		add(a)
	}
	r.Attrs(add)
	return writeAll(l.out, r.Time.Format(time.TimeOnly)+" "+l.screen.paint(text, colour)+l.screen.paint(details.String(), faint)+"\n")
}

func badChoice(o option, value string, values ...string) error {
	hint := ""
	if near := format.Nearest(value, values); near != "" {
		hint = "; did you mean " + near + "?"
	}
	return usageErrorf("--%s must be one of %s, got %q%s", o.name(), strings.Join(values, ", "), value, hint)
}
