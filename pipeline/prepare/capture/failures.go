package capture

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
)

// Advise adds to a bad data error how to get past the value that cannot be exported. Correcting the
// source is not always enough, because the log still has the old value.
func (c *Tracker) Advise(req *request.Request, err error) error {
	firstRun := c.request.From == nil && len(req.Plan.Incremental.Changes.Resync) == 0
	data, isData := errors.AsType[*format.DataError](err)
	if outcome.CodeOf(err) != outcome.BadData || !isData || firstRun || c.tables == nil {
		return err
	}

	var widen string
	if !req.Plan.Evolve {
		widen = "If a column was widened at the source, add --on-schema-change evolve. "
	}
	const inLog = "The log keeps this change. "
	var remedy advice.Text
	switch t := c.tables.Of(err); {
	case t == nil:
		// The error does not name a table.
		remedy = advice.Textf("%s%sIf the destination cannot be made to accept it, correct the source, and copy the table again with --resync TABLE",
			inLog, widen)
	case t.Joins || t.Copy.Read > 0 || c.request.Copy[t.Listed.Ref]:
		// The value came from a copy of the table, and not from the log.
		if data.Column == "" {
			return err
		}
		remedy = advice.Textf("%sA copy cannot skip a value that the source still has", widen)
		if _, toTables := t.Plan.Records(); toTables {
			remedy = advice.Textf("%s. If the destination's column cannot be altered, rename that table, and repeat this command with %s to get a new one",
				remedy, advice.Flags("--create-table"))
		}
	case c.sourceHolds(t, data):
		remedy = advice.Textf("%s%sThe source still has the value, so a copy cannot pass it. Make the destination accept it, or correct it at the source, and run the job again",
			inLog, widen)
	default:
		remedy = advice.Textf("%s%sIf the destination cannot be made to accept it, copy the table again once the source has no such rows: `%s`",
			inLog, widen, c.resyncCommand(req, t.Listed.Ref))
	}

	return outcome.Failf(outcome.BadData, outcome.FailedResult(err).Next, "%w\n%s", err, remedy).Because(cause.InvalidData)
}

// sourceHolds reports whether the source table is known to still have a rejected value, so that a
// new copy would fail too. It returns false if that cannot be determined.
func (c *Tracker) sourceHolds(t *request.Table, data *format.DataError) bool {
	exportedAsIs := t.Plan.Where == "" && t.Plan.ExportedName(data.Column) == data.Column
	if data.Value == "" || !exportedAsIs {
		return false
	}

	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()

	// An error can be ignored, because the advice for false does not claim that the value is gone.
	holds, _ := c.log.Holds(ctx, t.Listed.Name, data.Column, data.Value)
	return holds
}

// reportLostLog adds a finding if the source has discarded its log during a command that has succeeded,
// as can happen during a long copy. The rows are right, but no later run can continue from them.
func (c *Tracker) reportLostLog(req *request.Request, r *outcome.Result) {
	detail := c.lostLog
	if detail == "" && r.Log != nil && r.Log.Lost {
		detail = r.Log.String()
	}
	if detail == "" || r.Code != outcome.Done {
		return
	}

	// Name the server's setting. PostgreSQL has a subscription, and MySQL has none.
	limit := "max_slot_wal_keep_size"
	if c.subscription == nil {
		limit = "binlog_expire_logs_seconds"
	}

	command, effect := c.restartCommand(req.Env)
	next := fmt.Sprintf(", and run `%s`. %s", command, effect)
	if req.Plan.Incremental.Changes.CopyOnLogGap {
		next = ". The next run copies all tables again"
	}

	r.Findings = append(r.Findings, health.Finding{
		Kind:   health.MissedRows,
		Count:  1,
		Cause:  "the source has discarded its log during the run, so later changes cannot be exported",
		Remedy: fmt.Sprintf("In detail, %s. Raise the server's %s so that the log outlasts a copy%s", detail, limit, next),
	})
}
