package export

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/table/tabledef"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/streams"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
)

// createTypes creates the enums, labels and collations that tables need. They take turns here,
// because a wait at the server would make the run give up its snapshot.
func createTypes(ctx context.Context, tables []*table) error {
	var executed []string
	isPending := func(statement string) bool { return !slices.Contains(executed, statement) }

	for _, t := range tables {
		for _, d := range t.definitions {
			if !slices.ContainsFunc(d.Statements, isPending) {
				continue
			}
			executed = append(executed, d.Statements...)

			done := stall.Wait(ctx, "create the types of destination", d.To)
			err := d.Prepare(batch.Alone(ctx))
			done()
			if err != nil {
				return outcome.Combine([]error{streams.Named(t.Name, outcome.DestinationFailure(d.To, err))})
			}
		}
	}
	return nil
}

// reportLosses logs one summary of what new tables and columns lack of their source. That is a
// warning only if the job has asked to keep it.
func reportLosses(req *request.Request, tables []*table) {
	lost, keepable := lossesOf(tables)
	if len(lost) == 0 {
		return
	}

	var items []string
	for _, what := range slices.Sorted(maps.Keys(lost)) {
		names := slices.Compact(slices.Sorted(slices.Values(lost[what])))
		items = append(items, what+": "+outcome.Abbreviate(names))
	}
	text := "queries may give other answers than at the source, because the destination lacks " + strings.Join(items, "; ")

	switch {
	case req.Plan.KeepDefinitions:
		message.Warnf("table_definition", "%s", text).Log(req.Log)
	case keepable && req.Plan.Follow && req.Plan.Source.Query == "":
		req.Log.Info(advice.Textf("%s. To keep types, collations and indexes, see %s", text, advice.Key("keep_definitions")).String())
	default:
		req.Log.Info(text)
	}
}

// lossesOf merges the losses of tables, and reports whether keep_definitions would avoid some.
func lossesOf(tables []*table) (lost tabledef.Losses, keepable bool) {
	lost = tabledef.Losses{}
	for _, t := range tables {
		prefix := ""
		if t.Name != "" {
			prefix = t.Name + "."
		}

		for _, d := range t.definitions {
			keepable = keepable || d.Keepable
			if d.IsNew && t.Listed.OmitsChildren {
				lost.Add(t.Listed.Ref, tabledef.LostInheritance, "")
			}
			for what, columns := range d.Lost {
				for _, column := range columns {
					lost.Add(prefix+column, what, "")
				}
			}
		}
	}
	return lost, keepable
}
