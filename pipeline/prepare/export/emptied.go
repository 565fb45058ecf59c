package export

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// reportEmptied adds a finding if someone has emptied a table that a key has loaded. A job that states
// mode: append may have a consumer, so its tables are exempt.
func (c *command) reportEmptied(ctx context.Context, s *runstate.State, r *outcome.Result) error {
	var tables []plan.Sink
	for _, view := range history.Views(s) {
		then, _ := plan.Decode(view.Begun.Plan) // reading the commit record has checked it
		if view.Rows() > 0 && !then.Changelog() {
			tables = append(tables, history.TableSinks(then.WithConnections(c.req.Plan))...)
		}
	}

	if !c.req.Plan.FailExisting {
		tables = slices.DeleteFunc(tables, plan.Sink.Appends)
	}
	slices.SortFunc(tables, func(a, b plan.Sink) int { return cmp.Compare(a.To, b.To) })

	lost := make([][]*publish.Manifest, len(tables))
	err := batch.UntilError(ctx, len(tables), batch.Width, func(ctx context.Context, i int) (err error) {
		lost[i], err = c.LostByEmptying(ctx, tables[i], s.Begun, c.readOnly)
		return err
	})
	if err != nil {
		return err
	}

	for i, table := range tables {
		keys, again := keysOf(lost[i])
		if !slices.Contains(keys, c.req.Key) {
			continue
		}

		command := c.RunCommand(nil, "--key %s --again %s", c.req.Key, again)
		if len(keys) > 1 && canListKeys(c.req, keys) {
			command = c.RunCommand(nil, "--keys="+health.KeyList+" --again %s", again)
		}
		remedy := fmt.Sprintf("In detail, %s was emptied. To load it again, run `%s`", table.To, command)
		if table.Appends() {
			remedy += ". If a consumer takes its rows, give the sink mode: append instead"
		}
		r.Findings = append(r.Findings, lostKeysFinding(remedy, keys...))
		return nil
	}
	return nil
}

// keysOf returns the sorted keys of some exports, and an --again that none of them has used.
func keysOf(exports []*publish.Manifest) (keys []string, again int) {
	for _, m := range exports {
		if m.Key != "" {
			keys = append(keys, m.Key)
			again = max(again, m.Again+1)
		}
	}

	slices.Sort(keys)
	keys = slices.Compact(keys)
	return keys[max(0, len(keys)-maxLostKeys):], again
}
