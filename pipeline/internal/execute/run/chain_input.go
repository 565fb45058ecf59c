package run

import (
	"context"
	"errors"
	"sync"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// chainInput is a source that stays open from link to link. It keeps each reader where the last
// link left it; reopening a compressed file at every checkpoint would take quadratic time.
type chainInput struct {
	source.Source
	ctx       context.Context  // outlives the links
	committed []runstate.Range // by earlier links
	sinks     []*features.Sink // reused for their stagers' buffers

	mu     sync.Mutex
	parked map[runstate.Range]*chainReader // by the range that remains
}

func (in *chainInput) Open(_ context.Context, r runstate.Range) (source.Reader, error) {
	in.mu.Lock()
	reader := in.parked[r]
	delete(in.parked, r)
	in.mu.Unlock()
	if reader != nil {
		reader.inUse = 0
		return reader, nil
	}
	opened, err := in.Source.Open(in.ctx, r)
	if err != nil {
		return nil, err
	}
	return &chainReader{Reader: opened, input: in, rest: r}, nil
}

func (in *chainInput) Close() (err error) {
	for _, reader := range in.parked {
		err = errors.Join(err, reader.Reader.Close())
	}
	clear(in.parked)
	return err
}

// chainReader is parked instead of closed if it stops at a checkpoint before its end.
type chainReader struct {
	source.Reader
	input        *chainInput
	rest         runstate.Range
	atCheckpoint bool
	ended        bool

	decoders []source.Decoder // guarded by input.mu
	inUse    int              // of them, by the current link
}

// NewDecoder reuses the decoders of earlier links, since a reader retains all that it has made.
func (r *chainReader) NewDecoder() (source.Decoder, error) {
	r.input.mu.Lock()
	defer r.input.mu.Unlock()
	if r.inUse == len(r.decoders) {
		d, err := r.Reader.NewDecoder()
		if err != nil {
			return nil, err
		}
		r.decoders = append(r.decoders, d)
	}
	r.inUse++
	return r.decoders[r.inUse-1], nil
}

func (r *chainReader) Next(ctx context.Context, limit format.Limit, reuse source.Block) (source.Block, error) {
	block, err := r.Reader.Next(ctx, limit, reuse)
	r.atCheckpoint = false
	r.ended = err != nil
	if err == nil {
		r.rest.From = block.Step().To
	}
	return block, err
}

func (r *chainReader) Digest() string {
	r.atCheckpoint = true
	return r.Reader.Digest()
}

// Absent implements format.Absent.
func (r *chainReader) Absent() ([]string, bool) {
	if absent, ok := r.Reader.(format.Absent); ok {
		return absent.Absent()
	}
	return nil, false
}

func (r *chainReader) Close() error {
	r.input.mu.Lock()
	defer r.input.mu.Unlock()
	canContinue := r.atCheckpoint && !r.ended && r.rest.From < r.rest.To
	if !canContinue || r.input.parked[r.rest] != nil {
		return r.Reader.Close()
	}
	r.input.parked[r.rest] = r
	return nil
}
