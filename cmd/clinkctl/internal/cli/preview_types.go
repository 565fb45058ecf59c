package cli

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"strings"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// forScreen returns the plan and the format with which preview writes to a terminal. piped is the format
// that it uses otherwise.
func forScreen(ctx context.Context, a *app, o previewRequest, piped format.Writer) (plan.Plan, format.Writer) {
	p := o.job.Plan
	typed := typedPreview{Writer: piped}
	isCopied := !p.Infer && len(p.Columns) == 0
	if isCopied {
		typed.converted = inferCopied(ctx, a, o.request)
	}
	if showsText(a, o) || isCopied && len(typed.converted) == 0 {
		return p, typed
	}

	const defaultWidth = 80
	screen, _ := ui.ScreenOf(a.streams.Out, a.wiring.Getenv)
	typed.Writer = tableFormat{width: cmp.Or(screen.Width, defaultWidth)}
	p.Infer = p.Infer || isCopied
	return p, typed
}

// showsText reports whether a job asks for a text format, by name, by its options or by its destination.
func showsText(a *app, o previewRequest) bool {
	s := o.job.Plan.SinksUnder(0)[0]
	if s.Records != nil {
		return s.Records.Lines
	}

	f, err := a.wiring.Format(s.Format, s.Options)
	return err == nil && isPrintable(f) && o.describesOutput
}

// typedPreview is a format that writes a line with the columns' types above the rows.
type typedPreview struct {
	format.Writer

	converted []columnar.Column // of records that the job copies without parsing, if they are known
}

// NewEncoder implements format.Writer.
func (p typedPreview) NewEncoder(w io.Writer, t format.Target) (format.Encoder, error) {
	var line string
	if len(p.converted) > 0 {
		line = typesLine("types, if converted", p.converted)
	} else if t.Schema != nil && len(t.Schema.Columns) > 0 {
		line = typesLine("types", t.Schema.Columns)
	}

	if err := ui.WriteAll(w, line); err != nil {
		return nil, err
	}
	return p.Writer.NewEncoder(w, t)
}

func typesLine(label string, columns []columnar.Column) string {
	var declarations []string
	for _, c := range columns {
		c.Type.Kind = cmp.Or(c.Type.Kind, columnar.String) // a column without values
		c = c.Transform(func(c *columnar.Column) { c.Type = spelling.ValueType(c.Type) })
		declarations = append(declarations, columnar.FormatColumns([]columnar.Column{c}))
	}
	return "# " + label + ": " + ui.EscapeLine(strings.Join(declarations, ", ")) + "\n"
}

// inferCopied returns the columns that a passthrough job would have if it parsed its records. It
// returns nil if the source cannot be read a second time, or cannot be parsed.
func inferCopied(ctx context.Context, a *app, o request) []columnar.Column {
	p := o.job.Plan
	if !p.Source.Traits().Rereadable || p.Source.DownloadTo != "" || p.Source.Format == "lines" {
		return nil
	}

	// The job itself does not parse its records, so warnings and errors from parsing them are not shown.
	quiet := a.engine(stateLocation{})
	quiet.Log = slog.New(slog.DiscardHandler)
	p.Infer = true
	tables, err := quiet.Exporter().GuessTables(ctx, p, o.key)
	if err != nil || len(tables) != 1 {
		return nil
	}
	return tables[0].Columns
}

// forDisplay returns a format that writes UTF-8, whichever encoding f has.
func forDisplay(f format.Writer) format.Writer {
	if encoded, ok := f.(interface{ ForDisplay() format.Writer }); ok {
		return encoded.ForDisplay()
	}
	return f
}
