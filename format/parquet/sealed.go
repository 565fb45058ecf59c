package parquet

import (
	"bytes"
	"io"

	"github.com/clinkctl/clinkctl/format/parquet/page"
)

// endedGroup is a row group that waits for its place in a file.
type endedGroup interface {
	size() int64
	count() (rows int64)
	write(w io.Writer, at int64) ([]page.Written, error)
}

// sealedGroup is only the bytes of a row group. Rows that go to many files make many small groups, whose
// working memory is several times larger.
type sealedGroup struct {
	rows    int64
	data    []byte
	written []page.Written // at offset 0
}

// finish ends a row group. A small one is sealed, and its memory is used again at once.
func (m *maker) finish(g *rowGroup) (endedGroup, error) {
	m.lendScratch(g)
	err := g.end()
	m.returnScratch(g)
	if err != nil || g.bytes > m.maxBytes/16 {
		return g, err
	}
	defer m.release(g)
	data := bytes.NewBuffer(make([]byte, 0, g.size()))
	written, err := g.write(data, 0)
	return &sealedGroup{g.rows, data.Bytes(), written}, err
}

func (g *sealedGroup) size() int64 { return int64(len(g.data)) }

func (g *sealedGroup) count() int64 { return g.rows }

func (g *sealedGroup) write(w io.Writer, at int64) ([]page.Written, error) {
	for i := range g.written {
		c := &g.written[i]
		m := &c.Chunk.MetaData
		m.DataPageOffset += at
		if c.HasDictionary {
			m.DictionaryPageOffset += at
		}
		for j := range c.Offset.PageLocations {
			c.Offset.PageLocations[j].Offset += at
		}
	}
	_, err := w.Write(g.data)
	return g.written, err
}
