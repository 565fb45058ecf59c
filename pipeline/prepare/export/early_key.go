package export

import (
	"fmt"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/names/datekey"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/runstate"
)

// isEarly reports whether a request selects a database's rows by the hour, day or month of its key, and that
// period was not over at the given time. A snapshot that its key only labels is never early.
func (exporter *Exporter) isEarly(req *request.Request, at time.Time) bool {
	p := req.Plan
	key, dated := datekey.Parse(req.Key)
	if !dated || p.ExportsEarly || p.Source.Capabilities().Stream || p.Source.Traits().Fingerprinted {
		return false
	}

	tableDate, _ := datekey.Parse(strings.ReplaceAll(p.Source.Table, "_", "-"))
	namesTable := strings.Contains(p.Source.Table, req.Key) || tableDate.Time.Equal(key.Time)
	selects := namesTable || sqlparse.SelectsKeyPeriod(p.Source.Query, req.Key) || p.FiltersKeyPeriod(req.Key)
	return selects && !key.HasEnded(at.In(exporter.Retry.Now().Location()))
}

// checkPeriod refuses to use up a key whose rows are still arriving. A command with --overwrite can be repeated.
func (exporter *Exporter) checkPeriod(req *request.Request) error {
	if req.Plan.Overwrite || !exporter.isEarly(req, exporter.Retry.Now()) {
		return nil
	}

	return outcome.Failf(outcome.Usage, nil, "the date of key %s has not ended, so the export would lack its later rows, and repeating the key would not add them. "+
		"Use one that has ended, such as '{date-1}', or add --overwrite for the rows so far. If the source already has them all, %s",
		req.Key, advice.Value("on_early_key", "export").Set()).Because(cause.EarlyKey)
}

// reportEarlyKey adds a finding if the request repeats a key whose latest export began before its date had ended.
func (c *command) reportEarlyKey(r *outcome.Result) {
	if !r.Already || r.Outcome != runstate.Done || r.State() == nil {
		return
	}

	b := r.State().Begun
	if c.isEarly(c.req, c.Runner.LastOf(b).Export().Began()) {
		r.Findings = append(r.Findings, health.Finding{
			Kind:     health.ChangedSource,
			Keys:     []string{c.req.Key},
			Count:    1,
			Cause:    "it was exported before its date had ended, so it may lack later rows",
			Remedy:   fmt.Sprintf("Once that date has ended, %s", outcome.RedoHint(b)),
			Evidence: string(b.Export()),
		})
	}
}
