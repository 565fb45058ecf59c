package pipeline

import (
	"context"
	"io"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// createSink opens or creates a destination of the new run.
func (n *newRun) createSink(ctx context.Context, s plan.Sink) (*features.Sink, error) {
	at := s.Place().Of(n.request.run)
	if s.Records != nil {
		at.Schema = n.schema
	}
	return n.engine.openPlace(ctx, at, true)
}

// schema returns the run's columns. An incremental run opens its sinks before it knows what to
// read, so its columns are inferred from a separate view of the source.
func (n *newRun) schema(ctx context.Context) (*columnar.Schema, error) {
	p := n.request.plan
	if !p.Infer || len(p.Columns) > 0 || p.Incremental == nil {
		return p.Schema()
	}
	src, _, err := n.engine.Catalog.Sources().Find(ctx, p)
	if err != nil {
		return nil, err
	}
	if closer, ok := src.(io.Closer); ok {
		defer closer.Close()
	}
	if p, _, err = n.engine.Inferred(ctx, p.Of(n.request.run), src); err != nil {
		return nil, err
	}
	return p.Schema()
}
