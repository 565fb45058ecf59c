package parquet

import (
	"errors"
	"fmt"
	"io"
	"slices"

	pqformat "github.com/parquet-go/parquet-go/format"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format/parquet/page"
)

// rowGroup is a row group that is being made, in memory and by one goroutine. It knows nothing of the file that it comes to be in:
// several can be made for one at the same time. After an error it is only thrown away.
type rowGroup struct {
	columns int // of a batch
	leaves  []*leaf
	rows    int64
	bytes   int64       // before compression, about
	tools   *page.Tools // its Scratch is lent by the maker
}

func newRowGroup(m *maker) *rowGroup {
	tools, paths := page.NewTools(&m.settings), m.schema.Columns()
	g := &rowGroup{columns: m.columns, tools: tools}
	for i, l := range m.leaves {
		c := page.Column{Type: l.typ, Physical: pqformat.Type(l.kind), Length: l.length, Path: paths[i], Rep: l.rep, Def: l.def}
		g.leaves = append(g.leaves, &leaf{names: l.names, typ: l.typ, kind: l.kind, steps: slices.Clone(l.steps), rep: l.rep, def: l.def,
			chunk: page.New(c, &m.settings, tools)})
	}
	return g
}

// fill adds rows of a batch, from one on, until the row group is full, and gives the row after them.
func (g *rowGroup) fill(b *columnar.Batch, from int, maxRows, maxBytes int64) (int, error) {
	if len(b.Columns) != g.columns {
		return 0, fmt.Errorf("the batch has %d columns, but the file has %d", len(b.Columns), g.columns)
	}
	for _, l := range g.leaves {
		if err := l.bind(b, from); err != nil {
			return 0, err
		}
	}
	for from < b.Rows && g.rows < maxRows && g.bytes < maxBytes {
		to := from + int(min(stripe, int64(b.Rows-from), maxRows-g.rows))
		if err := g.add(b, from, to); err != nil {
			return 0, err
		}
		from = to
	}
	return from, nil
}

// add adds rows [from, to) of the batch at hand, those after the ones that were added last.
func (g *rowGroup) add(b *columnar.Batch, from, to int) error {
	for _, l := range g.leaves {
		for row := from; row < to; {
			next, err := l.gather(row, to)
			if err != nil {
				return err
			}
			bad, err := l.chunk.Add(b, l.vector(), l.first, page.Levels{Rep: l.reps, Def: l.defs, Full: l.full()})
			if _, refused := errors.AsType[columnar.Refusal](err); refused {
				return l.refuse(b, bad, err)
			}
			if err != nil {
				return err
			}
			g.bytes += l.size()
			row = next
		}
	}
	g.rows += int64(to - from)
	return nil
}

// end does all that is left to do before the row group can be written.
func (g *rowGroup) end() error {
	for _, l := range g.leaves {
		if err := l.chunk.End(); err != nil {
			return fmt.Errorf("column %s: %w", l.name(), err)
		}
	}
	return nil
}

func (g *rowGroup) count() int64 { return g.rows }

func (g *rowGroup) size() (bytes int64) {
	for _, l := range g.leaves {
		bytes += l.chunk.Size()
	}
	return bytes
}

// write writes the row group, which has ended, at an offset of the file.
func (g *rowGroup) write(w io.Writer, at int64) ([]page.Written, error) {
	all := make([]page.Written, 0, len(g.leaves))
	for _, l := range g.leaves {
		chunk, err := l.chunk.Write(w, at)
		if err != nil {
			return nil, err
		}
		all = append(all, chunk)
		at += l.chunk.Size()
	}
	return all, nil
}

// reset empties the row group, which keeps its memory.
func (g *rowGroup) reset() {
	for _, l := range g.leaves {
		l.chunk.Reset()
	}
	g.rows, g.bytes = 0, 0
}
