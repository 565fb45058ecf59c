package source

import (
	"context"
	"encoding/json"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// Detector is a Source that detects dialects and partition columns. It applies dialects unless the
// plan has Detected.Off, and reads the partition columns that the plan lists.
type Detector interface {
	// Detect returns what was detected, and warnings about ambiguous input.
	Detect(ctx context.Context) (found plan.Detected, warnings []message.Message, err error)
}

// Rebinder is a replayable Source that can take a refined plan without matching its glob again.
type Rebinder interface {
	// Rebind returns a source that reads the same data as p says.
	Rebind(ctx context.Context, p plan.Plan) (Source, error)
	// Own returns the Fingerprint.Own of this source, which may depend on its plan.
	Own() (json.RawMessage, error)
}
