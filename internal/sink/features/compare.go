package features

import (
	"context"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/table/rowsums"
	"github.com/clinkctl/clinkctl/stage"
)

// SumComparer is a stage.TableComparer whose server can compare rows with a source's server.
type SumComparer interface {
	// CompareSums is CompareTable, but may narrow the source to the rows that the servers have not
	// found equal. The result counts the others too. The source must have no other reader.
	CompareSums(ctx context.Context, schema *columnar.Schema, ignored []string, source rowsums.Source) (stage.Comparison, error)
}
