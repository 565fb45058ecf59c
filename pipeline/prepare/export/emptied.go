package export

import (
	"context"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/runstate"
)

// reportEmptied adds a finding if someone has emptied a table that a key has replaced or upserted. Nobody
// is meant to take the rows of such a table, unlike those that are appended.
func (c *command) reportEmptied(ctx context.Context, s *runstate.State, r *outcome.Result) error {
	var tables []plan.Sink
	for _, view := range history.Views(s) {
		then, _ := plan.Decode(view.Begun.Plan) // reading the commit record has checked it
		if view.Rows() > 0 && !then.Changelog() {
			tables = append(tables, history.TableSinks(then.WithConnections(c.req.Plan))...)
		}
	}

	for _, table := range slices.DeleteFunc(tables, plan.Sink.Appends) {
		keys, again, err := c.keysLostAt(ctx, table, s.Begun.Job)
		if err != nil {
			return err
		}
		if !slices.Contains(keys, c.req.Key) {
			continue
		}

		command := c.RunCommand(nil, "--key %s --again %s", c.req.Key, again)
		if len(keys) > 1 && canListKeys(c.req, keys) {
			command = c.RunCommand(nil, "--keys="+health.KeyList+" --again %s", again)
		}
		r.Findings = append(r.Findings, lostKeysFinding(fmt.Sprintf("In detail, %s was emptied. To load it again, run `%s`", table.To, command), keys...))
		return nil
	}
	return nil
}

// keysLostAt returns the sorted keys that an emptied table lacks, and an --again that none of them has used.
func (c *command) keysLostAt(ctx context.Context, table plan.Sink, job string) (keys []string, again int, _ error) {
	ledger, err := c.OpenLedger(ctx, []plan.Sink{table}, true)
	defer ledger.Release()
	if err != nil || len(ledger.Open) == 0 {
		return nil, 0, err
	}

	lost, err := ledger.LostByEmptying(ctx, 0, job)
	for _, m := range lost {
		if m.Key != "" {
			keys = append(keys, m.Key)
			again = max(again, m.Again+1)
		}
	}

	slices.Sort(keys)
	keys = slices.Compact(keys)
	return keys[max(0, len(keys)-maxLostKeys):], again, err
}
