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

// chainInput is a source that stays open across the links of a chain, which are the consecutive runs
// of an export with `commit: checkpoint`. It keeps ("parks") each reader where the last link left
// it, because reopening a compressed file at every checkpoint would take quadratic time.
type chainInput struct {
	source.Source
	ctx       context.Context  // for the readers, which outlive the links
	committed []runstate.Range // the ranges that earlier links have committed
	sinks     []*features.Sink // reused for their stagers' buffers

	mu     sync.Mutex
	parked map[runstate.Range]*chainReader // idle readers, by the range that they have left to read
}

// Open returns the parked reader that has exactly r left to read, or else opens a new one.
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

// ReadAhead implements features.AheadReader. A parked reader already has its file.
func (in *chainInput) ReadAhead(ctx context.Context, work []runstate.Range) {
	in.mu.Lock()
	_, isParked := in.parked[work[0]]
	in.mu.Unlock()

	if !isParked {
		features.ReadAhead(ctx, in.Source, work)
	}
}

// Close closes the parked readers.
func (in *chainInput) Close() (err error) {
	for _, reader := range in.parked {
		err = errors.Join(err, reader.Reader.Close())
	}
	clear(in.parked)
	return err
}

// chainReader is a reader of a chainInput. It tracks its position, so that it can be parked instead
// of closed if it stops at a checkpoint before its end.
type chainReader struct {
	source.Reader
	input        *chainInput
	rest         runstate.Range // the range that is left to read
	atCheckpoint bool           // Digest has been called since the last Next
	ended        bool           // the last Next returned an error or io.EOF

	decoders []source.Decoder // guarded by input.mu
	inUse    int              // how many of the decoders the current link has taken
}

// NewDecoder returns a decoder of an earlier link if one is free. A reader retains every decoder
// that it has made, so new ones for each link would pile up.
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

// Next reads a block and records how far the reader has come.
func (r *chainReader) Next(ctx context.Context, limit format.Limit, reuse source.Block) (source.Block, error) {
	block, err := r.Reader.Next(ctx, limit, reuse)
	r.atCheckpoint = false
	r.ended = err != nil
	if err == nil {
		r.rest.From = block.Step().To
	}
	return block, err
}

// Digest returns the digest of the data read since the previous call. It is called at the end of a
// checkpoint, and so marks a position from which the next link can continue.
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

// Close parks the reader if the next link can continue with it, and otherwise closes it.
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
