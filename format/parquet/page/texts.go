package page

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"slices"
	"unicode/utf8"

	pqformat "github.com/parquet-go/parquet-go/format"

	"github.com/clinkctl/clinkctl/columnar"
)

// texts is a store of byte strings.
type texts struct {
	kind    columnar.Kind
	fixed   bool // all have length bytes, and bounds are gathered elsewhere
	length  int
	compact bool // see Settings
	tools   *Tools

	coding  pqformat.Encoding // of the pages to come
	front   bool              // what a text has in common with the one before it is left out, and not only what all have
	data    []byte            // one after another
	sizes   []int32
	indexes []uint32
	dict    textDict
	extent  extent
	total   int64 // bytes of the page's texts
}

func newTexts(c Column, s *Settings, t *Tools) *texts {
	return &texts{kind: c.Type.Kind, compact: s.Compact, tools: t}
}

func (s *texts) add(b *columnar.Batch, v *columnar.Vector, from, to int) (int, error) {
	bad, err := s.put(b, v.Str[from:to])
	return from + bad, err
}

// put takes texts. One that is refused has its index.
func (s *texts) put(b *columnar.Batch, spans []columnar.Span) (int, error) {
	if s.coding == pqformat.RLEDictionary {
		return s.look(b, spans)
	}
	if s.kind == columnar.JSON {
		for i, span := range spans {
			if !IsJSON(b.Bytes(span)) {
				return i, errJSON
			}
		}
	}
	s.copy(b, spans)
	return 0, nil
}

// errJSON is the refusal of a text that is not that of a JSON value.
const errJSON = columnar.Refusal("is not valid JSON")

// IsJSON tells whether a text is that of one JSON value.
func IsJSON(text []byte) bool { return json.Valid(text) && utf8.Valid(text) }

// look takes texts as their indexes. What is in the dictionary needs no second check.
func (s *texts) look(b *columnar.Batch, spans []columnar.Span) (int, error) {
	for _, span := range spans {
		s.total += int64(span.Len)
	}
	known, from := len(s.dict.keys), len(s.indexes)
	s.indexes = s.dict.indexes(s.indexes, b, spans)
	if s.kind == columnar.JSON {
		for i := known; i < len(s.dict.keys); i++ {
			if !IsJSON(s.dict.bytes(i)) {
				return slices.Index(s.indexes[from:], uint32(i)), errJSON
			}
		}
	}
	return 0, nil
}

// copy takes texts as they are.
func (s *texts) copy(b *columnar.Batch, spans []columnar.Span) {
	total := 0
	for _, span := range spans {
		total += int(span.Len)
	}
	s.total += int64(total)
	at := len(s.data)
	s.data = slices.Grow(s.data, total+short)[:at+total+short]
	from := b.Data[:cap(b.Data)]
	for _, span := range spans {
		move(s.data[at:], from, int(span.Off), int(span.Len))
		s.sizes = append(s.sizes, int32(span.Len))
		if !s.fixed {
			s.extent.see(s.data, at, int(span.Len))
		}
		at += int(span.Len)
	}
	s.data = s.data[:at]
}

// short is how many bytes are copied at once, where there are as many.
const short = 64

// move copies size bytes from an offset on. to has short bytes more than that, and what is in them is lost.
func move(to, from []byte, at, size int) {
	if size <= short && at+short <= len(from) {
		*(*[short]byte)(to) = [short]byte(from[at:])
		return
	}
	copy(to, from[at:at+size])
}

func (s *texts) width() (bytes int, full bool) {
	switch {
	case s.coding == pqformat.RLEDictionary:
		// fastparquet loses the strings of a chunk that has both dictionary and PLAIN pages. So by
		// default, only the row group limits a dictionary.
		return indexBytes, s.compact && len(s.dict.data)+4*len(s.dict.keys) > s.tools.dictionary
	case s.fixed:
		return s.length, false
	}
	return 0, false
}

// choose makes a dictionary if its indexes and keys take much less room than the texts, of which compression is taken to leave half.
func (s *texts) choose(more bool) {
	s.coding = s.otherwise()
	if len(s.sizes) == 0 {
		return
	}
	each := 4*len(s.data)/len(s.sizes) + 4
	b, spans := s.batch()
	if e, ok := s.try(b, spans, more); !ok || e.room(each) > 0.8*float64(e.values*each) {
		s.front = s.compact && !s.fixed && s.follows()
		return
	}
	s.coding = pqformat.RLEDictionary
	s.indexes = s.dict.indexes(s.indexes, b, spans)
	s.data, s.sizes, s.extent = s.data[:0], s.sizes[:0], extent{}
}

// batch gives the texts that are held as a batch has them.
func (s *texts) batch() (*columnar.Batch, []columnar.Span) {
	at, spans := uint32(0), s.tools.spans[:0]
	for _, size := range s.sizes {
		spans = append(spans, columnar.Span{Off: at, Len: uint32(size)})
		at += uint32(size)
	}
	s.tools.spans = spans
	return &columnar.Batch{Data: s.data}, spans
}

// try puts the texts into a dictionary that is there for that, unless it is hopeless.
func (s *texts) try(b *columnar.Batch, spans []columnar.Span, more bool) (e estimate, ok bool) {
	t := s.tools
	defer t.texts.reset()
	quarter, half := len(spans)/4, len(spans)/2
	t.indexes = t.texts.indexes(t.indexes[:0], b, spans[:quarter])
	if hopeless(len(t.texts.keys), quarter) || len(s.data) > t.dictionary {
		return e, false
	}
	t.indexes = t.texts.indexes(t.indexes[:0], b, spans[quarter:half])
	keys := len(t.texts.keys)
	t.indexes = t.texts.indexes(t.indexes[:0], b, spans[half:])
	return t.project(keys, len(t.texts.keys), len(spans), more), true
}

// otherwise is the coding without a dictionary, but for texts that have something in common.
func (s *texts) otherwise() pqformat.Encoding {
	if !s.compact || s.fixed {
		return pqformat.Plain
	}
	return pqformat.DeltaLengthByteArray
}

// follows tells whether texts have much more in common with the one before them than all have.
func (s *texts) follows() bool {
	shared, at := 0, 0
	for i, size := range s.sizes[1:] {
		next := at + int(s.sizes[i])
		shared += common(s.data[at:next], s.data[next:next+int(size)])
		at = next
	}
	all := s.extent.common(s.data) * len(s.sizes)
	return 4*(shared-all) > len(s.data)-all
}

func (s *texts) encode(dst []byte) coded {
	c := coded{encoding: s.coding, texts: s.total}
	if !s.fixed {
		c.bounds = s.bounds()
	}
	prefix := 0
	if s.extent.any {
		prefix = s.extent.common(s.data)
	}
	switch {
	case s.coding == pqformat.RLEDictionary:
		c.data = appendIndexed(dst, s.indexes, len(s.dict.keys))
		if _, full := s.width(); full {
			s.coding = s.otherwise()
		}
	case s.fixed:
		c.data = append(dst, s.data...)
	case s.coding == pqformat.Plain:
		c.data = s.appendPlain(dst)
	case len(s.sizes) > 1 && (s.front || prefix > 0):
		c.data, c.encoding = s.appendSuffixes(dst, prefix), pqformat.DeltaByteArray
	default:
		c.data = append(appendDelta(dst, s.sizes), s.data...)
	}
	s.data, s.sizes, s.indexes, s.extent, s.total = s.data[:0], s.sizes[:0], s.indexes[:0], extent{}, 0
	return c
}

func (s *texts) appendPlain(dst []byte) []byte {
	at := 0
	for _, size := range s.sizes {
		dst = binary.LittleEndian.AppendUint32(dst, uint32(size))
		dst = append(dst, s.data[at:at+int(size)]...)
		at += int(size)
	}
	return dst
}

// appendSuffixes appends texts without what each has in common with the one before it, or only with all.
func (s *texts) appendSuffixes(dst []byte, prefix int) []byte {
	prefixes, suffixes := append(s.tools.prefixes[:0], 0), append(s.tools.suffixes[:0], s.sizes[0])
	rest := slices.Grow(s.tools.scratch[:0], len(s.data)+short)[:len(s.data)+short]
	at := int(s.sizes[0])
	to := copy(rest, s.data[:at])
	for i, size := range s.sizes[1:] {
		if s.front {
			prefix = common(s.data[at-int(s.sizes[i]):at], s.data[at:at+int(size)])
		}
		left := int(size) - prefix
		prefixes, suffixes = append(prefixes, int32(prefix)), append(suffixes, int32(left))
		move(rest[to:], s.data, at+prefix, left)
		at, to = at+int(size), to+left
	}
	s.tools.prefixes, s.tools.suffixes, s.tools.scratch = prefixes, suffixes, rest
	return append(appendDelta(appendDelta(dst, prefixes), suffixes), rest[:to]...)
}

func (s *texts) bounds() bounds {
	low, high, text := s.extent.low.of(s.data), s.extent.high.of(s.data), s.kind != columnar.Binary
	if s.coding == pqformat.RLEDictionary {
		if len(s.indexes) == 0 {
			return bounds{}
		}
		low, high = s.ends()
	} else if !s.extent.any {
		return bounds{}
	}
	lower, upper := lowerBound(low, text), upperBound(high, text)
	return bounds{any: true, min: append([]byte{}, lower...), max: append([]byte{}, upper...),
		minCut: !bytes.Equal(lower, low), maxCut: !bytes.Equal(upper, high)}
}

// ends gives the least and the greatest of the keys that the page has.
func (s *texts) ends() (low, high []byte) {
	used := append(s.tools.used[:0], make([]bool, len(s.dict.keys))...)
	for _, i := range s.indexes {
		used[i] = true
	}
	s.tools.used = used
	low = s.dict.bytes(int(s.indexes[0]))
	high = low
	for i := range used {
		if !used[i] {
			continue
		}
		if key := s.dict.bytes(i); bytes.Compare(key, low) < 0 {
			low = key
		} else if bytes.Compare(key, high) > 0 {
			high = key
		}
	}
	return low, high
}

func (s *texts) end(dst []byte) ([]byte, int) {
	keys := len(s.dict.keys)
	if s.fixed {
		dst = append(dst, s.dict.data...)
	}
	for i := 0; i < keys && !s.fixed; i++ {
		key := s.dict.bytes(i)
		dst = binary.LittleEndian.AppendUint32(dst, uint32(len(key)))
		dst = append(dst, key...)
	}
	s.coding, s.front = pqformat.Plain, false
	s.dict.reset()
	return dst, keys
}
