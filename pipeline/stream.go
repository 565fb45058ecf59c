package pipeline

import (
	"context"
	"io"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// Stream writes all rows of a single table's plan to out instead of its sinks, with no delivery
// guarantee: after an error, out may have some of them. e.FS may be nil.
func (e *Engine) Stream(ctx context.Context, spec plan.Plan, key string, f format.Writer, out io.Writer) error {
	return e.parts().Stream(ctx, spec, key, f, out)
}
