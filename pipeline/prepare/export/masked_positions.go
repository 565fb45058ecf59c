package export

import (
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
)

// checkMaskedPositions fails if the commit records beside a table's files would have values of a masked
// column: a cursor's position, or the bounds of key ranges.
func checkMaskedPositions(t *table) error {
	var columns []string
	if t.Plan.Source.ByRanges && !t.Plan.SingleUnit() {
		columns = append(columns, t.rangeKey...)
	}
	if cursor := t.Plan.Source.Cursor; cursor != nil {
		columns = append(columns, cursor.Column)
	}

	for _, column := range columns {
		if t.Plan.RecordsExpose(column) {
			return outcome.Failf(outcome.Usage, nil, "the column %s is masked, but the commit records beside the files would have its values as the job's position; "+
				"keep those records where the readers of the files cannot see them, as with %s", column, advice.Flags("--set sinks.0.metadata_to=records/")).Because(cause.ExposedPosition)
		}
	}
	return nil
}
