package export

import (
	"context"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/sink/splitsink"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/source"
)

// openSink opens a destination, which it creates unless the draft is read-only. The sink of a table
// or topic gets a function that supplies the columns, in case it needs them for that.
func (d draft) openSink(ctx context.Context, req *request.Request, s plan.Sink) (*features.Sink, error) {
	at := s.Place().Of(req.Run)
	create := !d.readOnly
	if create && s.Records != nil && s.Tables == "" {
		at.Schema = func(ctx context.Context) (*columnar.Schema, error) { return d.schema(ctx, req) }
	}

	if err := d.checkRoot(ctx, req, s, create); err != nil {
		return nil, err
	}
	return d.Sinks.Open(ctx, at, create)
}

// schema returns the columns of a table's request. An incremental run opens its sinks before it knows what to
// read, so its columns are inferred from a separate view of the source.
func (d draft) schema(ctx context.Context, req *request.Request) (*columnar.Schema, error) {
	p := req.Plan
	if !p.Infer || len(p.Columns) > 0 || p.Incremental == nil {
		return p.Schema()
	}
	if err := position.SupersedeCopies(ctx, req); err != nil {
		return nil, err
	}

	for {
		columns, err := d.inferSchema(ctx, req, p)
		bad, ok := errors.AsType[*format.DataError](err)
		if !ok || !p.Source.Traits().Files {
			return columns, err
		}

		// The table must exist before an operator can skip a bad file, so infer the columns again
		// without that file. The run that reads the file reports it.
		if p.Source.Only == nil {
			listed, _ := req.Inventory().List(ctx, p.Of(req.Run)) // without the list, err is returned
			for _, f := range listed {
				p.Source.Only = append(p.Source.Only, f.Path)
			}
		}
		at := slices.Index(p.Source.Only, bad.File)
		if at < 0 || len(p.Source.Only) == 1 {
			return nil, err
		}
		p.Source.Only = slices.Delete(p.Source.Only, at, at+1)
	}
}

// inferSchema opens the source of p anew and infers its columns. It returns position.ErrUpToDate if
// no source file has records yet.
func (d draft) inferSchema(ctx context.Context, req *request.Request, p plan.Plan) (*columnar.Schema, error) {
	src, _, err := req.Catalog.Sources().Find(ctx, p)
	if err != nil {
		return nil, err
	}
	defer source.Close(src)

	if p.Source.Only == nil && position.AwaitsRows(p, src) { // Only is set once a bad file was left out
		message.Warnf("empty_source", "no source file has records yet, so the table is not created").
			Log(req.Log, "source", p.Source.Path)
		return nil, position.ErrUpToDate
	}

	resolver := *d.Schema
	resolver.Sampling = d.sampling
	p, _, err = resolver.Resolve(ctx, p.Of(req.Run), src)
	if err != nil {
		return nil, err
	}
	return p.Schema()
}

// checkRoot fails if the earlier exports of a templated destination, such as out/{key}, had another
// metadata_to. The new directory cannot show that, but its root (out), which has the job's index,
// does. With create, it also restores the root's link to metadata_to if that is missing.
func (d draft) checkRoot(ctx context.Context, req *request.Request, s plan.Sink, create bool) error {
	root := s.Root()
	hasIndex := s.Under == "" && root.To == req.Plan.Sinks[0].Root().To
	if !hasIndex || root.To == s.Place().To {
		return nil
	}

	hasMetadataTo := splitsink.Base(s.Reach).To != ""
	if !hasMetadataTo {
		if rootOpened := d.index.Read(ctx, req.Plan); rootOpened {
			return nil // opening the root has made the check
		}
	}

	sink, err := d.Sinks.Open(ctx, root.Of(req.Run), hasMetadataTo && create)
	if err == nil {
		return sink.Close()
	}
	if errors.Is(err, splitsink.ErrMisplaced) {
		return err
	}
	return nil // other errors do not matter, because a run does not need its root
}
