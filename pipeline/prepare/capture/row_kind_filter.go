package capture

import (
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
	"github.com/clinkctl/clinkctl/stage"
)

// warnOfRowKindFilters warns of the mirrors whose filter skips some kinds of changes. That looks like a
// way to keep deleted rows, but works only until the table is copied again.
func warnOfRowKindFilters(tables *request.Tables) {
	var filtered []string
	for _, t := range tables.All {
		if needs := changes.NeedsOf(t.Plan); needs.Mirrored() && needs.FiltersRowKind() {
			filtered = append(filtered, t.Listed.Ref)
		}
	}
	if len(filtered) == 0 {
		return
	}

	warning := advice.Textf("%s reads %s, but a mirror loses the rows that this keeps whenever its table is copied again, "+
		"which the job may do by itself; to keep deleted rows, export the changes to files or an appended table",
		advice.Key("where"), stage.RowKind)
	message.Warnf("row_kind_filter", "%s", warning).AboutOutput().Log(tables.Root.Log, "tables", outcome.Abbreviate(filtered))
}
