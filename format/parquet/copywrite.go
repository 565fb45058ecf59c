package parquet

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/clinkctl/clinkctl/format"
)

// newCopier begins a file of row groups that are copied, below a head.
func newCopier(w io.Writer, head fields, meta [][2]string) (format.Encoder, error) {
	pairs, ok := head.list(metaPairs)
	if !ok {
		return nil, errors.New("invalid file metadata for passthrough")
	}
	for _, pair := range meta {
		var ours fields
		ours.setText(pairKey, pair[0])
		pairs = slices.DeleteFunc(pairs, func(p fields) bool { return string(p.of(pairKey, thriftBinary)) == string(ours[0].raw) })
		ours.setText(pairValue, pair[1])
		pairs = append(pairs, ours)
	}
	if len(pairs) > 0 {
		head.setList(metaPairs, pairs)
	}
	head.setText(metaCreatedBy, createdBy)
	c := &copier{file: file{w: w}, head: head}
	e, err := format.CopyRecords(c, format.Compressor{}, nil)
	return &copyEncoder{e, c}, err
}

// copyEncoder writes the row groups as records are that are copied, and what a file needs after them.
type copyEncoder struct {
	format.Encoder
	groups *copier
}

func (e *copyEncoder) Close() error {
	if err := e.Encoder.Close(); err != nil {
		return err
	}
	return guard(e.groups.end)
}

// copier takes row groups, as copied gives them, and writes their column chunks. It holds what is said of them, and no more.
type copier struct {
	file
	head   fields
	said   []byte // of the row group at hand, as far as it has come
	left   int64  // bytes of its column chunks that have not come
	rows   int64
	groups []copiedGroup
}

type copiedGroup struct {
	fields
	chunks []fields
}

// Write takes what comes next.
func (c *copier) Write(b []byte) (int, error) {
	for rest := b; len(rest) > 0; {
		n := 0
		if c.left > 0 {
			n = int(min(c.left, int64(len(rest))))
			if _, err := c.file.Write(rest[:n]); err != nil {
				return 0, err
			}
			c.left -= int64(n)
		} else {
			n = min(c.unsaid(), len(rest))
			c.said = append(c.said, rest[:n]...)
			if c.unsaid() == 0 {
				if err := guard(c.beginGroup); err != nil {
					return 0, err
				}
			}
		}
		rest = rest[n:]
	}
	return len(b), nil
}

// unsaid is how many bytes must come, at least, until it is known what column chunks follow.
func (c *copier) unsaid() int {
	if len(c.said) < groupPrefix {
		return groupPrefix - len(c.said)
	}
	return groupPrefix + int(binary.LittleEndian.Uint32(c.said)) - len(c.said)
}

func (c *copier) beginGroup() error {
	if err := c.begin(); err != nil {
		return err
	}
	group, ok := readFields(slices.Clone(c.said[groupPrefix:]))
	if !ok {
		return errGroup
	}
	chunks, ok := group.list(groupColumns)
	for i := range chunks {
		if err := chunks[i].shiftMeta(c.at, columnData, columnDictionary, columnBloom); err != nil {
			return err
		}
		if index, is := chunks[i].within(copiedOffsetIndex); is {
			pages, _ := index.list(indexPages)
			for j := range pages {
				pages[j].shift(pageOffset, c.at)
			}
			index.setList(indexPages, pages)
			chunks[i].set(copiedOffsetIndex, thriftStruct, index.append(nil))
		}
	}
	if !ok {
		return errGroup
	}
	group.drop(groupColumns)
	group.setNumber(groupOffset, c.at)
	c.groups = append(c.groups, copiedGroup{group, chunks})
	c.rows += group.number(groupCount)
	c.left = int64(binary.LittleEndian.Uint64(c.said[4:]))
	c.said = c.said[:0]
	return nil
}

// end writes what comes after the row groups.
func (c *copier) end() error {
	if c.left > 0 || len(c.said) > 0 {
		return fmt.Errorf("a row group ends %d bytes early", c.left+int64(len(c.said)))
	}
	if err := c.begin(); err != nil {
		return err
	}
	if err := c.writeIndexes(copiedColumnIndex, chunkColumnIndex, chunkColumnLength); err != nil {
		return err
	}
	if err := c.writeIndexes(copiedOffsetIndex, chunkOffsetIndex, chunkOffsetLength); err != nil {
		return err
	}
	var groups []fields
	for _, g := range c.groups {
		g.setList(groupColumns, g.chunks)
		groups = append(groups, g.fields)
	}
	c.head.set(metaVersion, thriftI32, binary.AppendVarint(nil, 2))
	c.head.setNumber(metaRows, c.rows)
	c.head.setList(metaGroups, groups)
	footer := c.head.append(nil)
	footer = binary.LittleEndian.AppendUint32(footer, uint32(len(footer)))
	_, err := c.file.Write(append(footer, magic...))
	return err
}

// writeIndexes writes the page indexes of a kind, if every column chunk has one: readers take the first one's word for all.
func (c *copier) writeIndexes(copied, offset, length int64) error {
	every := true
	for _, g := range c.groups {
		every = every && !slices.ContainsFunc(g.chunks, func(f fields) bool { return f.of(copied, thriftStruct) == nil })
	}
	for _, g := range c.groups {
		for i := range g.chunks {
			chunk := &g.chunks[i]
			index := chunk.of(copied, thriftStruct)
			if chunk.drop(copied); !every {
				continue
			}
			chunk.setNumber(offset, c.at)
			chunk.set(length, thriftI32, binary.AppendVarint(nil, int64(len(index))))
			if _, err := c.file.Write(index); err != nil {
				return err
			}
		}
	}
	return nil
}
