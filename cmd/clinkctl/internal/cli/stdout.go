package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
)

const (
	firstDestination = "sinks.0.to"
	// unusedDirectory stands in for the destination of a job that only prints. Nothing is written there.
	unusedDirectory = "/.clinkctl-stdout/"
	// codeClosedPipe is what a shell reports for a process that SIGPIPE has ended.
	codeClosedPipe outcome.Code = 141
)

func toStdout(s *config.Settings) bool { return config.ValueAt(s.Values, firstDestination) == "-" }

// decodePrinted is decodeRequest for a job whose rows are only printed. The request has no state.
func (a *app) decodePrinted(cmd *cobra.Command, s *config.Settings, w session) (request, error) {
	if toStdout(s) {
		if err := s.SetDefault("sinks.0.format", a.stdoutFormat(s)); err != nil {
			return request{}, err
		}
	}

	to := unusedDirectory
	if config.ValueAt(s.Values, "source.tables") != nil {
		to += "{schema}.{table}/"
	}
	_ = s.Set(firstDestination, to) // fails if sinks is not a list, which the decoder reports

	o, err := a.decodeJob(cmd, s, w)
	if err == nil {
		o.job.Plan.AutoSubtasks = 0 // rows are printed in order
		a.describeJob(cmd, o)
	}
	return o, err
}

// stdoutFormat returns the default format of --to -: CSV, unless the source has no columns.
func (a *app) stdoutFormat(s *config.Settings) string {
	name, _ := config.ValueAt(s.Values, "source.format").(string)
	if from, ok := config.ValueAt(s.Values, "source.path").(string); ok && name == "" {
		name = formatByName(a, a.fileLocation(from))
	}
	if name == "lines" {
		return name
	}
	return "csv"
}

// checkStdout rejects the flags and settings that need a destination, a state or standard output.
func (a *app) checkStdout(cmd *cobra.Command, s *config.Settings) error {
	const refusal = "%v does not apply to standard output (--to -); remove it, or export to a file or directory"
	for _, flag := range []string{keysFlag, "again", "overwrite", "dry-run", "json", "events", "metrics-file", "temporal", detachFlag} {
		if cmd.Flags().Changed(flag) {
			return config.UsageErrorf(refusal, "--"+flag)
		}
	}

	paths := []string{"sinks.1.to", "source.tables", "source.consistency", "incremental", "cursor", "guarantee", "commit", "rejects_to"}
	sink, _ := config.ValueAt(s.Values, "sinks.0").(map[string]any)
	// The decoder says where the options of tsv and json belong.
	allowed := append([]string{"to", "format", "compression", "tsv", "json"}, a.formats...)
	for _, name := range slices.Sorted(maps.Keys(sink)) {
		if !slices.Contains(allowed, name) {
			paths = append(paths, "sinks.0."+name)
		}
	}
	for _, path := range paths {
		if config.ValueAt(s.Values, path) != nil {
			return config.UsageErrorf(refusal, advice.Key(path))
		}
	}
	return nil
}

// runToStdout is run with --to -.
func runToStdout(a *app, cmd *cobra.Command, s *config.Settings, w session) error {
	if err := a.checkStdout(cmd, s); err != nil {
		return err
	}
	o, err := a.decodePrinted(cmd, s, w)
	if err != nil {
		return err
	}

	p := o.job.Plan
	f, err := a.wiring.Format(p.Sinks[0].Format, p.Sinks[0].Options)
	if err != nil {
		return err
	}
	if !isPrintable(f) && ui.IsTerminal(a.streams.Out) {
		return config.UsageErrorf("%s cannot be written to a terminal; redirect the output, or use --format csv, ndjson or lines", f.Name())
	}
	message.Notef("no_guarantee", "standard output has no delivery guarantee; it is complete only if the exit code is 0").Log(a.log)

	ctx, stop := samplingContext(p.Source.Command != nil)
	defer stop()
	stopTimer := onDeadline(w.deadline, a.wiring.Now, stop)
	defer stopTimer()

	out := &rowWriter{to: a.streams.Out, terminal: ui.IsTerminal(a.streams.Out)}
	writer := f.(format.Writer)
	if out.terminal {
		writer = forDisplay(writer)
	}
	err = a.engine(stateLocation{}).Exporter().Stream(ctx, p, o.key, writer, out)
	a.exported = out.started

	switch {
	case errors.Is(out.err, syscall.EPIPE):
		a.code = codeClosedPipe
		return nil
	case errors.Is(err, context.Canceled):
		return errors.New("stopped by a signal or --timeout; the output is incomplete")
	case errors.Is(err, syscall.EPIPE):
		// This broken pipe is the source's. It is not wrapped, or callers would take it for the
		// reader's exit and not report it.
		return fmt.Errorf("read the source: %v", err)
	}
	return err
}

// isPrintable reports whether a format writes text. A workbook is read as text, but is not written as text.
func isPrintable(f format.Format) bool {
	_, isText := f.(format.Text)
	return isText && f.Name() != textinput.Workbook
}

// rowWriter writes rows to standard output. It keeps its write error, so that the caller can tell
// it from an error of the source.
type rowWriter struct {
	to       io.Writer
	terminal bool // control characters are escaped
	started  bool
	err      error
}

func (w *rowWriter) Write(rows []byte) (n int, _ error) {
	w.started = true
	if w.terminal {
		return len(rows), ui.WriteAll(w.to, ui.EscapeData(string(rows)))
	}
	n, w.err = w.to.Write(rows)
	return n, w.err
}
