package export

import (
	"context"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/runstate"
)

// A table that is missing for a while, as when its grant is revoked, is absent from the keys of that time.
// Once it returns, its record lists those keys, and each commit passes the list on. The finding therefore
// survives the loss of the state.

// updateLackingKeys adds the keys that a table has missed to its record if it has just returned, and
// removes the key that the run exports.
func (o *opened) updateLackingKeys(ctx context.Context) {
	if o.req.Key == "" || history.CatchesUp(o.req.Plan) {
		return
	}

	members := o.Tables.Members()
	missingSince := func(t *request.Table) runstate.Token {
		record := o.Tables.Known[t.Name]
		if record.PartitionOf != "" { // those keys have its rows in the parent
			return ""
		}
		return record.Missing
	}
	var exports []history.Export
	if slices.ContainsFunc(members, func(t *request.Table) bool { return missingSince(t) != "" }) {
		var err error
		exports, err = o.Exports(ctx, history.Scope{Job: o.req.Plan.Name, Plan: &o.req.Plan}, &history.Activity{})
		if err != nil {
			message.Warnf("check_skipped", "cannot list the keys that were exported while a table was missing").Log(o.Log, "error", err)
		}
	}

	for _, t := range members {
		keys := slices.Clone(t.Record.LackingKeys)
		for _, x := range exports {
			if since := missingSince(t); since != "" && x.Run >= since && x.State == string(runstate.Done) {
				keys = append(keys, x.Key)
			}
		}

		slices.Sort(keys)
		keys = slices.DeleteFunc(slices.Compact(keys), func(key string) bool { return key == "" || key == o.req.Key })
		t.Record.LackingKeys = keys[max(0, len(keys)-maxLostKeys):]
	}
}

// lackingKeys returns the finding for the keys that lack a table which has since returned, if there are any.
func lackingKeys(req *request.Request, records []plan.TableRecord) []health.Finding {
	selects := req.Plan.TableSelector()
	var tables, keys []string
	for _, r := range records {
		if len(r.LackingKeys) > 0 && r.Missing == "" && selects(r) {
			tables = append(tables, r.Table)
			keys = append(keys, r.LackingKeys...)
		}
	}
	if len(keys) == 0 {
		return nil
	}

	slices.Sort(keys)
	keys = slices.Compact(keys)
	return []health.Finding{{
		Kind:   health.MissingTable,
		Keys:   keys,
		Count:  int64(len(keys)),
		Cause:  "the export lacks a table that the source has again",
		Remedy: fmt.Sprintf("In detail, it lacks %s. To export it again from the present rows, run `%s`", outcome.Abbreviate(tables), reloadCommand(req, keys)),
	}}
}
