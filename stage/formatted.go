package stage

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/runstate"
)

// Formatted combines a file format and a byte backend into a Stager. It encodes, counts and hashes
// the output, and validates the finished file before Prepare if both support that. See
// format.Target for head.
func Formatted(f format.Writer, head []byte, b Bytes) Stager {
	return &formatted{format: f, head: head, bytes: b}
}

// PartBytes implements format.Grouped.
func (f *formatted) PartBytes() int64 {
	if g, ok := f.format.(format.Grouped); ok {
		return g.PartBytes()
	}
	return 0
}

type formatted struct {
	format format.Writer
	head   []byte
	bytes  Bytes
}

func (f *formatted) Open(ctx context.Context, a runstate.Artifact, schema *columnar.Schema) (Writer, error) {
	bw, err := f.bytes.Create(ctx, a)
	if err != nil {
		return nil, fmt.Errorf("stage %s: %w", a.Name(), err)
	}
	w := &formattedWriter{bytes: bw, format: f.format, schema: schema, name: a.Name()}
	w.out = &counted{to: bw}
	w.transcoder, _ = bw.(Transcoder)
	if w.transcoder == nil {
		w.out.digest = runstate.NewHasher()
	}
	meta := [][2]string{{"clinkctl.run", string(a.Run)}, {"clinkctl.artifact", a.Name()}}
	w.encoder, err = f.format.NewEncoder(w.out, format.Target{Schema: schema, Head: f.head, Meta: meta})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("stage %s: %w", a.Name(), err), bw.Discard(ctx))
	}
	return w, nil
}

// counted counts and hashes the bytes written through it.
type counted struct {
	to     io.Writer
	digest *runstate.Hasher // nil for a Transcoder
	size   int64
}

func (c *counted) Write(p []byte) (int, error) {
	n, err := c.to.Write(p)
	if c.digest != nil {
		_, _ = c.digest.Write(p[:n]) // cannot fail
	}
	c.size += int64(n)
	if err == nil && n < len(p) {
		err = io.ErrShortWrite
	}
	return n, err
}

type formattedWriter struct {
	encoder    format.Encoder
	out        *counted
	bytes      ByteWriter
	transcoder Transcoder // bytes, if it is one
	format     format.Writer
	schema     *columnar.Schema
	name       string
	rows       int64
}

// formattedPart counts the rows of a part.
type formattedPart struct {
	format.Part
	name string // of the artifact
	rows int64
}

func (p *formattedPart) Encode(b *columnar.Batch) error {
	p.rows += int64(b.Rows)
	if err := p.Part.Encode(b); err != nil {
		return fmt.Errorf("write %s: %w", p.name, err)
	}
	return nil
}

func (w *formattedWriter) NewPart() format.Part {
	return &formattedPart{Part: w.encoder.NewPart(), name: w.name}
}

func (w *formattedWriter) Append(ctx context.Context, p format.Part) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	part := p.(*formattedPart)
	if err := w.encoder.Append(part.Part); err != nil {
		return fmt.Errorf("write %s: %w", w.name, err)
	}
	w.rows += part.rows
	return nil
}

// Size excludes the format's footer.
func (w *formattedWriter) Size() int64 { return w.out.size }

func (w *formattedWriter) Prepare(ctx context.Context) (runstate.Handle, error) {
	if err := w.encoder.Close(); err != nil {
		return runstate.Handle{}, fmt.Errorf("finish %s: %w", w.name, err)
	}
	if err := w.check(); err != nil {
		return runstate.Handle{}, fmt.Errorf("read %s back: %w", w.name, err)
	}
	var digest string
	if w.transcoder == nil {
		digest = w.out.digest.Digest()
	}
	h, err := w.bytes.Prepare(ctx, w.rows, digest)
	if err != nil {
		return runstate.Handle{}, fmt.Errorf("prepare %s: %w", w.name, err)
	}
	if counter, ok := w.encoder.(format.Counter); ok {
		h.Nulled = counter.Nulled()
	}
	written := w.out.size
	if w.transcoder != nil {
		written = w.transcoder.Staged()
	}
	if h.Bytes != written {
		return runstate.Handle{}, fmt.Errorf("prepare %s: %d bytes were staged of %d written", w.name, h.Bytes, written)
	}
	return h, nil
}

func (w *formattedWriter) check() error {
	checker, ok := w.format.(format.Checker)
	if !ok {
		return nil
	}
	reader, ok := w.bytes.(ReadBack)
	if !ok {
		return nil
	}
	r, size, err := reader.ReadBack()
	if err != nil {
		return err
	}
	if size != w.out.size {
		return fmt.Errorf("found %d of the %d bytes written", size, w.out.size)
	}
	err = checker.Check(r, size, w.rows, w.schema)
	if errors.Is(err, errors.ErrUnsupported) { // already uploaded; the backend verifies each part
		return nil
	}
	return err
}

func (w *formattedWriter) Discard(ctx context.Context) error { return w.bytes.Discard(ctx) }
