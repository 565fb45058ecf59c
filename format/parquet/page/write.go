package page

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"math"

	"github.com/parquet-go/parquet-go/encoding/thrift"
	pqformat "github.com/parquet-go/parquet-go/format"
)

// plainDictionary is what old readers know RLEDictionary as, and in a dictionary Plain.
const plainDictionary pqformat.Encoding = 2

// End ends the last page, and makes the dictionary's.
func (c *Chunk) End() error {
	if c.entries > 0 {
		if err := c.endPage(false); err != nil {
			return err
		}
	}
	t := c.tools
	t.raw, c.keys = c.store.end(t.raw[:0])
	if c.keys == 0 {
		return nil
	}
	h := pqformat.PageHeader{Type: pqformat.DictionaryPage}
	h.DictionaryPageHeader.Set(pqformat.DictionaryPageHeader{NumValues: int32(c.keys), Encoding: pqformat.Plain})
	if !c.settings.Compact {
		h.DictionaryPageHeader.V.Encoding = plainDictionary
	}
	packed := t.raw
	if t.compresses() {
		how, err := t.decide(t.raw, 0, worth)
		if err != nil {
			return err
		}
		if packed, err = t.compress(t.raw, 0, t.review(t.raw, how, probe)); err != nil {
			return err
		}
	}
	var err error
	c.dictionary, err = c.appendPage(c.dictionary, &h, nil, packed, len(t.raw))
	return err
}

// endPage ends the page at hand, which has entries.
func (c *Chunk) endPage(more bool) error {
	if !c.chosen {
		c.choose(more)
	}
	write := c.writePageV1
	if c.settings.Compact {
		write = c.writePageV2
	}
	before := len(c.pages)
	values, err := write()
	if err != nil {
		return err
	}
	c.index.add(values.bounds, int64(c.entries), int64(c.nulls()), c.compare)
	c.index.levels(c.rep, c.def)
	c.index.textBytes += values.texts
	c.index.offset.PageLocations = append(c.index.offset.PageLocations,
		pqformat.PageLocation{Offset: int64(before), CompressedPageSize: int32(len(c.pages) - before), FirstRowIndex: c.allRows})
	c.allEntries += int64(c.entries)
	c.allRows += int64(c.rows)
	c.clear(quantum)
	return nil
}

// nulls is how many entries of the page at hand have no value.
func (c *Chunk) nulls() int {
	if c.column.Def == 0 {
		return 0
	}
	return c.entries - bytes.Count(c.def, []byte{c.column.Def})
}

// clear begins a page.
func (c *Chunk) clear(next int) {
	c.rep, c.def, c.entries, c.rows, c.size, c.next = c.rep[:0], c.def[:0], 0, 0, 0, next
}

// pack finds how a page is compressed: as the ones before it, if those were coded alike and had enough to show it.
func (c *Chunk) pack(page coded) (how packing, err error) {
	if c.packing != undecided && c.encoding == page.encoding {
		return c.tools.review(page.data, c.packing, 0), nil
	}
	huffmanWorth := worth
	float := c.column.Physical == pqformat.Float || c.column.Physical == pqformat.Double
	if !c.settings.Compact && float && page.encoding == pqformat.Plain {
		huffmanWorth = floatWorth
	}
	if how, err = c.tools.decide(page.data, page.unit, huffmanWorth); len(page.data) >= smallPage {
		c.packing, c.encoding = how, page.encoding
	}
	if page.unit > 0 { // decide does not sample it
		return c.tools.review(page.data, how, 0), err
	}
	return c.tools.review(page.data, how, probe), err
}

// writePageV2 appends the page at hand, of version 2.
func (c *Chunk) writePageV2() (values coded, err error) {
	t := c.tools
	t.levels = t.levels[:0]
	if c.column.Rep > 0 {
		t.levels = appendLevels(t.levels, c.rep, widthOf(int(c.column.Rep)))
	}
	reps := len(t.levels)
	if c.column.Def > 0 {
		t.levels = appendLevels(t.levels, c.def, widthOf(int(c.column.Def)))
	}
	values = c.store.encode(t.raw[:0])
	t.raw = values.data
	how, err := c.pack(values)
	if err != nil {
		return values, err
	}
	body, packed := t.raw, false
	t.tried = t.tried && how > stored
	if how > stored {
		if body, err = t.compress(t.raw, values.unit, how); err != nil {
			return values, err
		}
		if packed = len(body) < len(t.raw); !packed {
			body = t.raw
		}
	}
	h := pqformat.PageHeader{Type: pqformat.DataPageV2}
	h.DataPageHeaderV2.Set(pqformat.DataPageHeaderV2{NumValues: int32(c.entries), NumNulls: int32(c.nulls()), NumRows: int32(c.rows), Encoding: values.encoding,
		RepetitionLevelsByteLength: int32(reps), DefinitionLevelsByteLength: int32(len(t.levels) - reps), IsCompressed: thrift.New(packed)})
	c.pages, err = c.appendPage(c.pages, &h, t.levels, body, len(t.raw))
	return values, err
}

// writePageV1 appends the page at hand, of version 1.
func (c *Chunk) writePageV1() (values coded, err error) {
	t := c.tools
	t.raw = t.raw[:0]
	for _, l := range []struct {
		levels []byte
		most   byte
	}{{c.rep, c.column.Rep}, {c.def, c.column.Def}} {
		if l.most > 0 {
			t.levels = appendLevels(t.levels[:0], l.levels, widthOf(int(l.most)))
			t.raw = append(binary.LittleEndian.AppendUint32(t.raw, uint32(len(t.levels))), t.levels...)
		}
	}
	values = c.store.encode(t.raw)
	t.raw = values.data
	body := t.raw
	if t.compresses() {
		how, err := c.pack(values)
		if err != nil {
			return values, err
		}
		if body, err = t.compress(t.raw, 0, how); err != nil {
			return values, err
		}
	}
	if values.encoding == pqformat.RLEDictionary {
		values.encoding = plainDictionary
	}
	h := pqformat.PageHeader{Type: pqformat.DataPage}
	h.DataPageHeader.Set(pqformat.DataPageHeader{NumValues: int32(c.entries), Encoding: values.encoding,
		DefinitionLevelEncoding: pqformat.RLE, RepetitionLevelEncoding: pqformat.RLE})
	c.pages, err = c.appendPage(c.pages, &h, nil, body, len(t.raw))
	return values, err
}

// appendPage appends a page of levels, which are not compressed, and a body that had some size before it was.
func (c *Chunk) appendPage(dst []byte, h *pqformat.PageHeader, levels, body []byte, size int) ([]byte, error) {
	if len(levels)+max(len(body), size) > math.MaxInt32 {
		return dst, errors.New("a page exceeds Parquet's 2 GiB limit")
	}
	h.UncompressedPageSize, h.CompressedPageSize = int32(len(levels)+size), int32(len(levels)+len(body))
	h.CRC = int32(crc32.Update(crc32.ChecksumIEEE(levels), crc32.IEEETable, body))
	c.header.Reset()
	if err := thrift.NewEncoder(new(thrift.CompactProtocol).NewWriter(&c.header)).Encode(h); err != nil {
		return dst, err
	}
	c.plainSize += int64(c.header.Len() + len(levels) + size)
	c.count(h)
	return append(append(append(dst, c.header.Bytes()...), levels...), body...), nil
}

// count notes how a page is coded.
func (c *Chunk) count(h *pqformat.PageHeader) {
	s := pqformat.PageEncodingStats{PageType: h.Type, Count: 1}
	switch h.Type {
	case pqformat.DataPage:
		s.Encoding = h.DataPageHeader.V.Encoding
	case pqformat.DataPageV2:
		s.Encoding = h.DataPageHeaderV2.V.Encoding
	default:
		s.Encoding = h.DictionaryPageHeader.V.Encoding
	}
	for i := range c.stats {
		if c.stats[i].PageType == s.PageType && c.stats[i].Encoding == s.Encoding {
			c.stats[i].Count++
			return
		}
	}
	c.stats = append(c.stats, s)
}
