package export

import (
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
)

// A table that is missing for a while, as when its grant is revoked, is absent from the keys of that time.
// Its record lists those keys, and each commit passes the list on. The finding therefore survives the loss
// of the state.

// maxLackingKeys bounds the record of a table that never returns. The latest keys are kept.
const maxLackingKeys = 100

// updateLackingKeys adds the run's key to the records of the missing tables, and removes it from the others.
func (o *opened) updateLackingKeys() {
	key := o.req.Key
	if key == "" || history.CatchesUp(o.req.Plan) {
		return
	}

	for _, t := range o.Tables.Members() {
		t.Record.LackingKeys = slices.DeleteFunc(slices.Clone(t.Record.LackingKeys), func(k string) bool { return k == key })
	}

	for i, r := range o.Tables.Absent {
		isLacking := r.Missing != "" && r.PartitionOf == "" // the parent has a partition's rows
		if isLacking && !slices.Contains(r.LackingKeys, key) {
			keys := append(slices.Clone(r.LackingKeys), key)
			o.Tables.Absent[i].LackingKeys = keys[max(0, len(keys)-maxLackingKeys):]
		}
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
