package parquet

import (
	"runtime"
	"slices"
	"sync"

	"github.com/parquet-go/parquet-go"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format/parquet/page"
)

// maker makes row groups of some columns, for several goroutines. Those that are not needed any more are used again, with all their
// memory, which is that of as many as were needed at the same time.
type maker struct {
	columns  int
	schema   *parquet.Schema
	leaves   []*leaf
	settings page.Settings

	maxRows, maxBytes int64 // of a row group

	mutex   sync.Mutex
	spares  []*rowGroup
	scratch []*page.Scratch
}

// makers keeps the maker of the last file: the next one mostly has the same columns.
type makers struct {
	shapes shapeCache

	mutex sync.Mutex
	last  *maker
}

// of gives a maker for a format as it is now.
func (m *makers) of(f *Format, columns []columnar.Column) (*maker, error) {
	s, err := m.shapes.of(shapeOptions{compat: f.compat, iceberg: f.iceberg}, columns)
	if err != nil {
		return nil, err
	}
	leaves := int64(len(s.leaves))
	made := &maker{columns: len(columns), schema: s.schema, leaves: s.leaves, maxRows: f.groupRows, maxBytes: f.groupBytes,
		settings: page.Settings{Codec: f.codec, Compact: f.compact, Bytes: int(min(f.pageBytes, max(minPage, f.groupBytes/4/leaves))),
			Rows: int(f.partBytes / fieldBytes / leaves)}}
	m.mutex.Lock()
	defer m.mutex.Unlock()
	if m.last == nil || !m.last.same(made) {
		m.last = made
	}
	return m.last, nil
}

// same tells whether two makers make the same of the same rows.
func (m *maker) same(o *maker) bool {
	sameSchema := m.schema == o.schema || m.schema.String() == o.schema.String()
	return m.settings == o.settings && m.maxRows == o.maxRows && m.maxBytes == o.maxBytes && sameSchema &&
		slices.EqualFunc(m.leaves, o.leaves, func(a, b *leaf) bool { return a.typ.Equal(b.typ) })
}

// take gives an empty row group.
func (m *maker) take() *rowGroup {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	if n := len(m.spares); n > 0 {
		g := m.spares[n-1]
		m.spares = m.spares[:n-1]
		return g
	}
	return newRowGroup(m)
}

// release takes a row group that was written. More than what all processors work on are needed at once only where rows go to many files:
// most are small then, and would all become as large as the largest one if they were kept.
func (m *maker) release(g *rowGroup) {
	g.reset()
	m.mutex.Lock()
	defer m.mutex.Unlock()
	if len(m.spares) < 4*runtime.GOMAXPROCS(0) {
		m.spares = append(m.spares, g)
	}
}

// lendScratch gives a row group scratch memory, so that there is only as much as is in use at the same time.
func (m *maker) lendScratch(g *rowGroup) {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	if n := len(m.scratch); n > 0 {
		g.tools.Scratch, m.scratch = m.scratch[n-1], m.scratch[:n-1]
	} else {
		g.tools.Scratch = &page.Scratch{}
	}
}

func (m *maker) returnScratch(g *rowGroup) {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	m.scratch, g.tools.Scratch = append(m.scratch, g.tools.Scratch), nil
}
