package sourcefiles

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
)

// Detector is a source.Detector that can return its warnings as messages.
type Detector interface {
	DetectWithMessages(ctx context.Context) (plan.Detected, message.List, error)
}

// Detect is d.Detect, with the warnings as messages.
func Detect(ctx context.Context, d source.Detector) (plan.Detected, message.List, error) {
	if own, ok := d.(Detector); ok {
		return own.DetectWithMessages(ctx)
	}

	found, warnings, err := d.Detect(ctx)
	return found, message.FromList(message.OfSource, warnings...), err
}
