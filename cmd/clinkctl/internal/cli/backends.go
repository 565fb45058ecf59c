package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/stage"
)

func newBackendsCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "backends",
		Short: "List supported backends and formats",
		Long: "List the storage backends, file formats and other sources in this binary.\n\n" +
			"The guarantee shown assumes a run with --key and a server that honours its protocol. " +
			"`clinkctl run` also checks the server's limits, such as how long it keeps staged files, " +
			"and reports the guarantee that applies.",
		Example: "  clinkctl backends",
		Args:    usageArgs(cobra.NoArgs),
		RunE:    func(cmd *cobra.Command, _ []string) error { return runBackends(a, cmd) },
	}
	addJSON(cmd)
	return cmd
}

// backendInfo is one backend in the listing.
type backendInfo struct {
	Name      string `json:"name"`
	To        string `json:"to"` // example destination
	Guarantee string `json:"guarantee"`
	Read      bool   `json:"read"`        // usable as a source
	State     bool   `json:"state"`       // usable as a state location
	Tables    bool   `json:"many_tables"` // usable as a destination of --from-tables

	Modes map[string]string `json:"modes"` // the guarantee of each supported mode

	takesRecords bool // it writes tables or topics, and not files
}

// guaranteeIn returns the label of a keyed run in a mode.
func guaranteeIn(b stage.Backend, mode string) string {
	c := b.InMode(mode)
	return strings.TrimSpace(c.Guarantee.String() + " " + c.Condition)
}

// isSource reports whether a backend's URLs can be read, as files or through a source connector.
func isSource(b stage.Backend, connectors []source.Connector) bool {
	return b.Store != nil || slices.ContainsFunc(connectors, func(c source.Connector) bool { return slices.Contains(c.Schemes, b.Scheme) })
}

// sourceInfo is one source connector in the listing.
type sourceInfo struct {
	Name string `json:"name"`
	From string `json:"from"` // flag that selects it
}

// formatInfo is one format in the listing.
type formatInfo struct {
	Name  string   `json:"name"`
	Exts  []string `json:"extensions"`
	Read  bool     `json:"read"`
	Write bool     `json:"write"`
}

// backendsReport is the output of the backends command.
type backendsReport struct {
	Backends []backendInfo `json:"backends"`
	Formats  []formatInfo  `json:"formats"`
	Sources  []sourceInfo  `json:"sources"`
}

func runBackends(a *app, cmd *cobra.Command) error {
	all, err := listBackends(a)
	if err != nil {
		return err
	}

	if wantsJSON(cmd) {
		return a.printJSON(all)
	}
	return printBackends(a, all)
}

// listBackends describes the sources, backends and formats in this binary.
func listBackends(a *app) (backendsReport, error) {
	var all backendsReport
	for _, c := range a.wiring.Connectors {
		from := "--from " + strings.Join(c.Schemes, "://... or ") + "://..."
		switch c.Name {
		case plan.ConnectorPipe:
			from = "--from - or a FIFO"
		case plan.ConnectorCommand:
			from = "--from-command COMMAND"
		case plan.ConnectorDuckDB:
			from = "JOB.sql with GROUP BY, joins or top-N"
		}
		all.Sources = append(all.Sources, sourceInfo{c.Name, from})
	}

	for _, b := range a.wiring.Included() {
		info := backendInfo{
			Name:         b.Name,
			To:           b.Scheme + "://...",
			Guarantee:    guaranteeIn(b, b.Modes()[0]),
			Read:         isSource(b, a.wiring.Connectors),
			State:        b.State != nil,
			Tables:       b.Capabilities == nil || b.TableSets != nil,
			Modes:        map[string]string{},
			takesRecords: b.Capabilities != nil,
		}
		if b.Scheme == "" { // the local file system
			info.To = "/folder"
			info.State = true
		}
		for _, mode := range b.Modes() {
			info.Modes[mode] = b.InMode(mode).Guarantee.String()
		}
		all.Backends = append(all.Backends, info)
	}

	for _, k := range a.wiring.Formats {
		f, err := k.New(nil)
		if err != nil {
			return backendsReport{}, err
		}
		_, text := f.(format.Text)
		_, table := f.(format.Table)
		_, writer := f.(format.Writer)
		all.Formats = append(all.Formats, formatInfo{Name: k.Name, Exts: k.Exts, Read: text || table, Write: writer})
	}
	return all, nil
}

// printBackends prints the report as text, with one table for each topic.
func printBackends(a *app, all backendsReport) error {
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)

	_, _ = fmt.Fprintln(w, "BACKEND\tTO\tREADS\tKEEPS STATE\tGUARANTEE") // Flush reports errors
	for _, b := range all.Backends {
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", b.Name, b.To, yesNo(b.Read), yesNo(b.State), b.Guarantee)
	}

	_, _ = fmt.Fprintln(w, "\nTABLE OR TOPIC\tAPPEND\tREPLACE\tUPSERT")
	for _, b := range all.Backends {
		if b.takesRecords {
			_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", b.Name, cmp.Or(b.Modes["append"], "-"), cmp.Or(b.Modes["replace"], "-"), cmp.Or(b.Modes["upsert"], "-"))
		}
	}

	_, _ = fmt.Fprintln(w, "\nFORMAT\tEXTENSIONS\tREADS\tWRITES")
	for _, f := range all.Formats {
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", f.Name, strings.Join(f.Exts, ", "), yesNo(f.Read), yesNo(f.Write))
	}

	_, _ = fmt.Fprintln(w, "\nSOURCE\tSELECTED BY")
	for _, s := range all.Sources {
		_, _ = fmt.Fprintf(w, "%s\t%s\n", s.Name, s.From)
	}

	var sets []string
	for _, b := range all.Backends {
		if b.Tables {
			sets = append(sets, b.Name)
		}
	}
	_, _ = fmt.Fprintf(w, "\nDestinations of --from-tables: %s\n", strings.Join(sets, ", "))

	if err := w.Flush(); err != nil {
		return err
	}
	return ui.WriteAll(a.streams.Out, text.String())
}

func yesNo(truth bool) string {
	if truth {
		return "yes"
	}
	return "no"
}
