package files

import (
	"bytes"
	"context"
	"errors"
	"io"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Stream is uncompressed input that arrives once, such as a pipe.
type Stream interface {
	// ReadAt retains everything up to the end of the read, so that it can be read again.
	io.ReaderAt
	// Size retains the whole input and returns its length.
	Size() (int64, error)
	// Consume returns the input from a retained offset to EOF, without retaining any more.
	Consume(from int64) io.Reader
}

// OpenStream decodes in like a single file named p.Source.Path. Text is one split that can be opened
// once, and only its header and inference sample are retained. Other formats need random access
// and are retained whole. s.Stores is not used.
func (s Sources) OpenStream(ctx context.Context, p plan.Plan, in Stream) (source.Source, error) {
	store := &streamStore{in: in, object: stage.Object{Path: p.Source.Path, Size: runstate.Endless}}
	s.Stores = func(context.Context, stage.Place) (stage.Store, error) { return store, nil }
	src, err := s.open(ctx, p)
	if err != nil {
		return nil, err
	}
	if _, ok := src.layout.(text); ok && src.converted == nil {
		src.piped = in
	} else if store.object.Size, err = in.Size(); err != nil {
		return nil, src.inFile(p.Source.Path, err)
	}
	src.print.Files = []file{{Object: store.object}}
	return src, src.measure(ctx, &src.print.Files[0])
}

// streamStore presents a Stream as a store with one file that never changes.
type streamStore struct {
	in     Stream
	object stage.Object
}

func (s *streamStore) List(context.Context, string) ([]string, error) {
	return []string{s.object.Path}, nil
}

func (s *streamStore) Stat(context.Context, string) (stage.Object, error) { return s.object, nil }

func (s *streamStore) Fingerprint(context.Context, string) (stage.Object, error) {
	return s.object, nil
}

func (s *streamStore) Open(_ context.Context, _, _ string, from int64) (io.ReadCloser, error) {
	return struct {
		io.ReadCloser
		io.ReaderAt
	}{io.NopCloser(io.NewSectionReader(s.in, from, s.object.Size-from)), s.in}, nil
}

// countsLines reports whether lines are counted while reading, not by reading again after an error.
func (t text) countsLines() bool { return t.piped != nil || t.plan.Rejects() || t.plan.KeepsFlawed() }

// locatedIn is like located for an error in chunk, which starts at offset at, after passed lines of
// the range. A stream cannot be read again, so an error beyond the chunk gets the line on which its
// record starts, or else keeps its byte offset.
func (r *textReader) locatedIn(ctx context.Context, err error, chunk []byte, at, passed int64) error {
	if r.piped == nil {
		return r.located(ctx, r.f, err)
	}
	err = r.inFile(r.f.Path, err)
	e, ok := errors.AsType[*format.DataError](err)
	if ok {
	}
	if !ok || e.Line > 0 || e.Offset < at || e.Start > at+int64(len(chunk)) {
		return err
	}
	if before, err := r.lines.before(); err == nil {
		var lines linesIn
		e.Record = before + passed + lines.of(chunk, e.Start-at) + 1
		e.Line = before + passed + lines.of(chunk, e.Offset-at) + 1
	}
	return e
}

// reread returns the original text from the start of the decoder's current chunk.
func (d *textDecoder) reread(ctx context.Context) (io.ReadCloser, error) {
	if d.piped != nil {
		return io.NopCloser(bytes.NewReader(d.raw)), nil
	}
	return d.stream(ctx, d.f, d.at)
}
