package sourcefiles

import (
	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// SampleDecoder is a text source that keeps the start of its sample, if its plan may respell values.
type SampleDecoder interface {
	// DecodeSample passes those rows to visit, as the Projection of p yields them, without reading the
	// source again. It is called after Infer and before the source is bound. A batch is valid only
	// during the call.
	DecodeSample(p plan.Plan, visit func(*columnar.Batch)) error
}
