package files

import (
	"bytes"
	"context"
	"io"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/sources/sourcefiles"
	"github.com/clinkctl/clinkctl/runstate"
)

// This file recognizes files without records. One that cannot be read is never among them, and
// reading its rows reports why.

// findEmpty returns nil unless a file has no records. It reads more only if start has none.
func (t text) findEmpty(ctx context.Context, f file, start []byte) *sourcefiles.Empty {
	footer := t.footerLines()
	_, rows := t.format.Rows(start[f.Head:], footer+1)
	if rows > footer || t.piped != nil || !t.endsWithoutRecord(ctx, f) {
		return nil
	}
	head := start[:f.Head]
	names, err := t.namesIn(head)
	if err != nil { // such as a header that looks like values
		return nil
	}
	lines := bytes.TrimSpace(bytes.TrimPrefix(head, []byte(format.BOM)))
	return &sourcefiles.Empty{HasText: len(lines) > 0, Names: names, BlankLines: startsBlank(start[f.Head:])}
}

func startsBlank(text []byte) bool {
	return bytes.HasPrefix(text, lineFeed) || bytes.HasPrefix(text, []byte("\r\n"))
}

func (t text) endsWithoutRecord(ctx context.Context, f file) bool {
	t, _, err := t.body(ctx, f)
	if err != nil {
		return false
	}
	r, err := t.stream(ctx, f, int64(f.Head))
	if err != nil {
		return false
	}
	defer r.Close() // it is only read
	chunker := format.NewChunker(t.upTo(r, int64(f.Head), runstate.Endless), t.format, 0)
	for {
		chunk, err := t.nextChunk(f, chunker, nil, format.Limit{Rows: 1})
		if err != nil || chunk.Rows > 0 {
			return err == io.EOF
		}
	}
}

// namesIn returns the column names in a head.
func (t text) namesIn(head []byte) (names []string, _ error) {
	inferrer, ok := t.format.(format.Inferrer)
	if !ok {
		return nil, nil
	}
	sampler := inferrer.NewSampler()
	if err := sampler.AddHead(head); err != nil {
		return nil, err
	}
	for _, c := range sampler.Columns() {
		names = append(names, c.Name)
	}
	return names, nil
}

// countRowsOfSmall reads the footer of a file that may have no rows. That spares split from doing so.
func (t table) countRowsOfSmall(ctx context.Context, f *file) {
	if f.Size > sourcefiles.MaxEmptyBytes {
		return
	}
	opened, closer, err := t.openTable(ctx, *f)
	if err != nil {
		return
	}
	defer closer.Close() // it is only read
	f.rows = rowsOf(opened)
	if f.rows == 0 {
		f.empty = &sourcefiles.Empty{}
	}
}

// WasEmpty reports whether a file still begins with an earlier version of it that had no records.
func (s Sources) WasEmpty(ctx context.Context, p plan.Plan, earlier runstate.SourceFile) bool {
	src, err := s.open(ctx, p)
	if err != nil {
		return false
	}
	o, err := src.store.Stat(ctx, earlier.Path)
	if err != nil || o.Size <= earlier.Bytes {
		return false
	}
	o.Size = earlier.Bytes
	digest, err := hashFile(ctx, src.store, describe(o))
	if err != nil || digest != earlier.Digest {
		return false
	}
	src.setVersion(o.Path, o.Version)
	src.print.Files = []file{{Object: o}}
	f := &src.print.Files[0]
	return src.measure(ctx, f) == nil && f.empty != nil
}
