package sourcefiles

import (
	"context"

	"github.com/clinkctl/clinkctl/pipeline/source"
)

// CheckReader is a source.Reader of text that can parse the records of a passthrough plan for its checks.
type CheckReader interface {
	// NewCheckDecoder returns a decoder of plan.Checks.Columns that leaves its blocks unchanged. It must
	// get each block before the reader's own decoder does.
	NewCheckDecoder(ctx context.Context) (source.Decoder, error)
}
