package kafka

import (
	"context"
	"encoding/json"
	"sync"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/spool"
)

func (s *sink) CheckSchema(_ context.Context, schema *columnar.Schema) error {
	_, err := newLayout(s.settings, s.data, schema.Columns)
	return stage.Refuse(err)
}

func (s *sink) Open(ctx context.Context, a runstate.Artifact, schema *columnar.Schema) (stage.Writer, error) {
	return s.RestageRows(ctx, a, schema, runstate.Handle{})
}

func (s *sink) RestageRows(ctx context.Context, a runstate.Artifact, schema *columnar.Schema, lost runstate.Handle) (stage.Writer, error) {
	leave, err := s.enter(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	l, err := newLayout(s.settings, s.data, schema.Columns)
	if err != nil {
		return nil, stage.Refuse(err)
	}
	file, err := s.spool.Create(a)
	if err != nil {
		return nil, err
	}
	return &writer{sink: s, file: file, digest: lost.Digest, parts: sync.Pool{New: func() any { return newPart(l) }}}, nil
}

// writer spools one artifact.
type writer struct {
	sink   *sink
	file   *spool.Writer
	digest string // that a rebuilt artifact must have
	nulled int64
	inPair bool // the last row is an update_before
	parts  sync.Pool
}

func (w *writer) NewPart() format.Part {
	p := w.parts.Get().(*part)
	p.out.Reset()
	p.json.Nulled, p.change = 0, 0
	return p
}

func (w *writer) Append(ctx context.Context, encoded format.Part) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	p := encoded.(*part)
	defer w.parts.Put(p)
	w.nulled += p.json.Nulled
	if p.change != 0 {
		w.inPair = p.change == stage.UpdateBefore
	}
	return w.file.Append(&p.out)
}

func (w *writer) Size() int64 { return w.file.Size() }

func (w *writer) Prepare(ctx context.Context) (h runstate.Handle, err error) {
	leave, err := w.sink.enter(ctx)
	if err != nil {
		return h, err
	}
	defer leave()
	if w.digest != "" && w.digest != w.file.Digest() {
		return h, stage.ErrNotReproduced
	}
	if h, err = w.file.Prepare(); err != nil {
		return h, err
	}
	h.Place = w.sink.to
	h.Backend = backendName
	h.Nulled = w.nulled
	h.Payload, err = json.Marshal(payload{w.sink.Identity()})
	return h, err
}

func (w *writer) Discard(context.Context) error { return w.file.Discard() }
