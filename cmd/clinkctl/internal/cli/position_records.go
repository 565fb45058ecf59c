package cli

import (
	"context"
	"fmt"
	"net/url"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/export"
)

// continueFromRecords implements position --records. It changes the position last, because the job
// can run again as soon as it has one.
func continueFromRecords(a *app, cmd *cobra.Command, opts positionFlags, o request, p plan.Plan) error {
	carried, err := a.engine(o.session.state).Exporter().CarryOver(context.Background(), p, o.again, a.absoluteDestination(opts.records), opts.yes)
	switch {
	case err != nil:
		return a.printFailure(cmd, failedResult(p.Name, err))
	case carried == nil && p.Amendment == nil:
		return config.UsageErrorf("--records requires --move-to, unless it names a former path that has records under the job's metadata_to")
	case carried == nil:
		p.Amendment.Records, err = a.formerSink(opts.records, p)
	case carried.Amendment == nil:
		return printCarried(a, cmd, p.Name, carried, opts.yes)
	default:
		p.Amendment = carried.Amendment
	}
	if err != nil {
		return err
	}

	return amendPosition(a, cmd, opts, o, p)
}

// absoluteDestination resolves a local path as a job does. It returns any other text unchanged.
func (a *app) absoluteDestination(to string) string {
	resolved, err := a.sourceFiles([]string{to})
	if err != nil { // it may have been deleted
		return to
	}
	return resolved[0]
}

func printCarried(a *app, cmd *cobra.Command, job string, carried *export.Carried, confirmed bool) error {
	if wantsJSON(cmd) {
		return a.printJSON(map[string]any{"job": job, "carried_over": carried.From, "dry_run": !confirmed})
	}
	if confirmed && a.quiet {
		return nil
	}

	verb := "carried"
	if !confirmed {
		verb = "would carry"
		defer fmt.Fprintln(a.err, "Dry run: nothing was carried over. Use --yes to do it.")
	}
	from := ui.EscapeLine(strings.Join(carried.From, " and "))
	return ui.WriteAll(a.streams.Out, fmt.Sprintf("%s: %s over the keys and part numbers of %s\n", job, verb, from))
}

// tableParameter is how messages name the table of a database URL.
var tableParameter = regexp.MustCompile(`([?&])table=([^&]*)&?`)

// formerSink decodes --records as the sink of a job whose source is never opened. It takes the
// connection options of a sink of p with the same backend.
func (a *app) formerSink(to string, p plan.Plan) (*plan.Sink, error) {
	s, err := a.readSettings("", pflag.NewFlagSet("", pflag.ContinueOnError), nil)
	if err != nil {
		return nil, err
	}

	values := [][2]string{{"name", "position"}, {"source.path", "-"}, {"source.format", "csv"}}
	if m := tableParameter.FindStringSubmatch(to); m != nil {
		table, _ := url.QueryUnescape(m[2]) // an invalid name is reported as missing
		to = strings.TrimRight(tableParameter.ReplaceAllString(to, "$1"), "?&")
		values = append(values, [2]string{"sinks.0.table", table})
	}

	s.Attribute("sinks.0.to", "--records")
	for _, v := range append(values, [2]string{"sinks.0.to", to}) {
		if err := s.Set(v[0], v[1]); err != nil {
			return nil, config.UsageErrorf("--records: %w", err)
		}
	}
	j, err := decodeDestination(s, a.jobEnv())
	if err != nil {
		return nil, err
	}

	former := j.Plan.Sinks[0]
	scheme, _, isURL := strings.Cut(former.To, "://")
	writesRemoteFiles := isURL && former.Records == nil
	for _, sink := range p.Sinks {
		if writesRemoteFiles && strings.HasPrefix(sink.To, scheme+"://") {
			former.Reach = sink.Reach
		}
	}
	return &former, nil
}
