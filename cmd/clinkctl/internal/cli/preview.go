package cli

import (
	"cmp"
	"io"
	"maps"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/export"
	"github.com/clinkctl/clinkctl/pipeline/source"
)

// previewFlags holds the flags of preview that are not settings.
type previewFlags struct {
	rows   int64
	tables []string
}

// previewRequest is the job of a preview.
type previewRequest struct {
	request
	listsTables     bool // the source is a database without a table
	describesOutput bool // the job has a destination, a format or a format's options
}

func newPreviewCommand(a *app) *cobra.Command {
	var opts previewFlags
	cmd := &cobra.Command{
		Use:   "preview [FILE|DATABASE|JOB.yaml]",
		Short: "Print the first rows of the output without exporting",
		Long: "Print the first rows of a data file or another source. To print all, use `clinkctl run --to -`.\n\n" +
			"If the job has destinations, rows appear as they would be written to the first, including partition" +
			" columns. Binary formats are shown as NDJSON, and all text as UTF-8. Nothing is written to the destination or the" +
			" state. On a terminal, a first line shows the columns' types, and control characters are escaped. The rows are" +
			" aligned in a table there, unless you ask for a text format or a destination has one.\n\nWith --from-tables, each table's rows follow a line with its name, unless there is only one." +
			" For a database without a table, it lists the tables and views, with estimates of their rows.",
		Example: "  clinkctl preview orders-1.csv\n" +
			"  clinkctl preview orders.yaml\n" +
			"  clinkctl preview sqlite://shop.db\n" +
			"  clinkctl preview 'orders-*.csv' --format ndjson -n 3",
		Args: usageArgs(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error { return runPreview(a, cmd, opts, args) },
	}

	addRunFlags(cmd)
	cmd.Flags().Int64VarP(&opts.rows, "rows", "n", 10, "Number of rows to print")
	cmd.Flags().StringArrayVar(&opts.tables, forTableFlag, nil, "With --from-tables, print only the tables that match this `pattern`; repeat it for several")
	return cmd
}

func runPreview(a *app, cmd *cobra.Command, opts previewFlags, args []string) error {
	if opts.rows < 1 {
		return config.UsageErrorf("--rows must be 1 or more")
	}
	o, err := a.parsePreview(cmd, args)
	if err != nil {
		return err
	}
	if o.listsTables {
		return listTables(a, o.request)
	}

	if err := checkForTable(opts.tables, o.job.Plan); err != nil {
		return err
	}
	shown, err := previewFormat(a, o.job.Plan.SinksUnder(0)[0])
	if err != nil {
		return err
	}

	ctx, cancel := samplingContext(o.job.Plan.Source.Command != nil)
	defer cancel()
	out := a.streams.Out
	var forTerminal strings.Builder // escaped as a whole, since a write may end within a character
	if ui.IsTerminal(out) {
		out = &forTerminal
		o.job.Plan, shown = forScreen(ctx, a, o, shown)
	}

	var rejected []source.Rejected
	e := a.engine(o.session.state)
	if o.job.Plan.ManyTables() {
		rejected, err = e.Exporter().PreviewTables(ctx, o.job.Plan, o.key, export.TablePreview{Patterns: opts.tables, Rows: opts.rows, Format: shown, Begin: tableHeadings(out)})
	} else {
		rejected, err = e.Preview(ctx, o.job.Plan, o.key, opts.rows, shown, out)
	}

	if forTerminal.Len() > 0 {
		err = cmp.Or(err, ui.WriteAll(a.streams.Out, ui.EscapeData(forTerminal.String())))
	}
	for _, r := range rejected {
		message.Warnf("rejected_row", "row would be rejected: %s", r.Err.Error()).Log(a.log)
	}
	return err
}

// parsePreview is parseRequest for preview, whose job may have no destination and whose argument may
// be the source.
func (a *app) parsePreview(cmd *cobra.Command, args []string) (o previewRequest, err error) {
	if len(args) > 0 && a.isData(cmd, args[0]) {
		if err := cmd.Flags().Set("from", args[0]); err != nil {
			return o, err
		}
		args = nil
		_ = cmd.Flags().Parse([]string{"--"}) // clears the arguments, which suggested commands take for job files
	}

	s, w, err := a.readRequest(cmd, args)
	if err != nil {
		return o, err
	}

	hasDestination := !toStdout(s) && config.ValueAt(s.Values, firstDestination) != nil
	if !hasDestination && namesOnlyDatabase(a, s) {
		s.Reassign(assignPreviewedTables)
	}

	sink, _ := config.ValueAt(s.Values, "sinks.0").(map[string]any)
	o.describesOutput = len(sink) > 0
	if hasDestination {
		o.request, err = a.decodeRequest(cmd, s, w)
		return o, err
	}

	// Without any destination, a preview shows how the values are understood, not how they are spelled.
	if !toStdout(s) {
		_ = s.SetDefault("source.keep_spelling", "false") // decoding reports a source that is no mapping
	}

	o.listsTables = namesOnlyDatabase(a, s)
	if o.listsTables {
		_ = s.Set("source.tables", "*.*") // source is a mapping
	}
	o.request, err = a.decodePrinted(cmd, s, w)
	return o, err
}

// isData reports whether an argument is a source. A job file may have any name, such as job.json or
// /dev/stdin, so it is recognized by its settings, and a pipe is taken for one.
func (a *app) isData(cmd *cobra.Command, arg string) bool {
	if config.IsJobFile(arg) || cmd.Flags().Changed("from") {
		return false
	}

	info, err := os.Stat(arg)
	if err != nil || info.IsDir() {
		return true
	}
	if !info.Mode().IsRegular() {
		return false
	}

	s, err := a.readSettings(arg, &pflag.FlagSet{}, nil)
	if err != nil {
		return true
	}
	return config.ValueAt(s.Values, "source.path") == nil && config.ValueAt(s.Values, "source.command") == nil && s.Values["sinks"] == nil
}

// tableHeadings returns a TablePreview.Begin that separates several tables as head(1) separates files.
func tableHeadings(out io.Writer) func(string, int) (io.Writer, error) {
	gap := ""
	return func(table string, tables int) (_ io.Writer, err error) {
		if tables > 1 {
			err = ui.WriteAll(out, gap+"==> "+ui.EscapeLine(table)+" <==\n")
			gap = "\n"
		}
		return out, err
	}
}

// previewFormat returns the sink's format in UTF-8 without compression, or NDJSON for a binary format, table or topic.
func previewFormat(a *app, s plan.Sink) (format.Writer, error) {
	if s.Records != nil && s.Records.Lines {
		s.Format = "lines"
	} else if s.Records != nil {
		s.Format = "ndjson"
		s.Options = map[string]any{"nonfinite": "string"}
	}

	options := maps.Clone(s.Options)
	delete(options, "compression")
	f, err := a.wiring.Format(s.Format, options)
	if err != nil {
		return nil, err
	}

	if !isPrintable(f) {
		f, err = a.wiring.Format("ndjson", map[string]any{"nonfinite": "string"})
		if err != nil {
			return nil, err
		}
	}
	return forDisplay(f.(format.Writer)), nil
}
