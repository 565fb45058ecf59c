package page

import (
	"encoding/binary"
	"math"

	"github.com/parquet-go/parquet-go/encoding/bytestreamsplit"
	"github.com/parquet-go/parquet-go/encoding/delta"
	pqformat "github.com/parquet-go/parquet-go/format"

	"github.com/clinkctl/clinkctl/columnar"
)

// numbers is a store of what a file has in 4 or 8 bytes: integers, and floats as their bits.
type numbers[T int32 | int64] struct {
	watch   watch
	compact bool // see Settings
	float   bool
	size    int // 4 or 8
	load    func(n *numbers[T], v *columnar.Vector, from, to int) []T
	tools   *Tools

	coding  pqformat.Encoding // of the pages to come
	values  []T
	indexes []uint32
	dict    numberDict[T]
	loaded  []T
}

func newNumbers[T int32 | int64](c Column, s *Settings, t *Tools) *numbers[T] {
	n := &numbers[T]{compact: s.Compact, size: 8, tools: t}
	if c.Physical == pqformat.Int32 || c.Physical == pqformat.Float {
		n.size = 4
	}
	switch {
	case c.Type.Kind == columnar.Float32:
		n.float, n.watch, n.load = true, newFloats(true), loadFloats32[T]
	case c.Type.Kind == columnar.Float64:
		n.float, n.watch, n.load = true, newFloats(false), loadFloats64[T]
	case c.Type.Width() == 4:
		n.watch, n.load = newIntegers(c), func(n *numbers[T], v *columnar.Vector, from, to int) []T { return convert(n, v.I32[from:to]) }
	default:
		n.watch, n.load = newIntegers(c), func(n *numbers[T], v *columnar.Vector, from, to int) []T { return convert(n, v.I64[from:to]) }
	}
	return n
}

// convert gives integers in the width of the file: those themselves, or a copy until the next is made.
func convert[T, F int32 | int64](n *numbers[T], values []F) []T {
	if same, ok := any(values).([]T); ok {
		return same
	}
	n.loaded = n.loaded[:0]
	for _, v := range values {
		n.loaded = append(n.loaded, T(v))
	}
	return n.loaded
}

func loadFloats32[T int32 | int64](n *numbers[T], v *columnar.Vector, from, to int) []T {
	n.loaded = n.loaded[:0]
	for _, f := range v.F32[from:to] {
		n.loaded = append(n.loaded, T(math.Float32bits(f)))
	}
	return n.loaded
}

func loadFloats64[T int32 | int64](n *numbers[T], v *columnar.Vector, from, to int) []T {
	n.loaded = n.loaded[:0]
	for _, f := range v.F64[from:to] {
		n.loaded = append(n.loaded, T(math.Float64bits(f)))
	}
	return n.loaded
}

func (n *numbers[T]) add(_ *columnar.Batch, v *columnar.Vector, from, to int) (int, error) {
	if from == to {
		return 0, nil
	}
	if bad, err := n.watch.see(v, from, to); err != nil {
		return bad, err
	}
	values := n.load(n, v, from, to)
	if n.coding == pqformat.RLEDictionary {
		n.indexes = n.dict.indexes(n.indexes, values)
	} else {
		n.values = append(n.values, values...)
	}
	return 0, nil
}

func (n *numbers[T]) width() (bytes int, full bool) {
	if n.coding == pqformat.RLEDictionary {
		return indexBytes, len(n.dict.keys)*n.size > n.tools.dictionary
	}
	return n.size, false
}

// choose makes a dictionary if its indexes and keys take less room than the values.
func (n *numbers[T]) choose(more bool) {
	n.coding = n.otherwise()
	if len(n.values) == 0 {
		return
	}
	other, bits := n.estimate()
	if e, ok := n.try(more); !ok || e.room(8*n.size) > bits*float64(e.values) {
		n.coding = other
		return
	}
	n.coding = pqformat.RLEDictionary
	n.indexes, n.values = n.dict.indexes(n.indexes, n.values), n.values[:0]
}

// try puts the values into a dictionary that is there for that, unless it is hopeless.
func (n *numbers[T]) try(more bool) (e estimate, ok bool) {
	trial, narrow := any(&n.tools.numbers32).(*numberDict[T])
	if !narrow {
		trial = any(&n.tools.numbers64).(*numberDict[T])
	}
	defer trial.reset()
	quarter, half := len(n.values)/4, len(n.values)/2
	n.tools.indexes = trial.indexes(n.tools.indexes[:0], n.values[:quarter])
	if hopeless(len(trial.keys), quarter) {
		return e, false
	}
	n.tools.indexes = trial.indexes(n.tools.indexes[:0], n.values[quarter:half])
	keys := len(trial.keys)
	n.tools.indexes = trial.indexes(n.tools.indexes[:0], n.values[half:])
	return n.tools.project(keys, len(trial.keys), len(n.values), more), true
}

// estimate gives the coding for values that are not in a dictionary, and about how many bits one takes.
func (n *numbers[T]) estimate() (pqformat.Encoding, float64) {
	coding := n.otherwise()
	switch {
	case n.float && n.compact && n.tools.compresses():
		planes, mixed := n.entropy()
		if planes < 0.95*mixed {
			return pqformat.ByteStreamSplit, planes
		}
		return coding, mixed
	case coding == pqformat.DeltaBinaryPacked:
		n.tools.scratch = appendDelta(n.tools.scratch[:0], n.values)
		if size := len(n.tools.scratch); size < n.size*len(n.values) {
			return coding, float64(8*size) / float64(len(n.values))
		}
		return pqformat.Plain, float64(8 * n.size)
	}
	return coding, float64(8 * n.size)
}

// otherwise is the coding without a dictionary, but for floats whose bytes are split.
func (n *numbers[T]) otherwise() pqformat.Encoding {
	if !n.compact || n.float {
		return pqformat.Plain
	}
	return pqformat.DeltaBinaryPacked
}

// entropy gives how many bits a value takes if each of its bytes is coded beside those of the same place, and if all are alike.
func (n *numbers[T]) entropy() (planes, mixed float64) {
	var all [256]int
	for i := range n.size {
		var one [256]int
		for _, v := range n.values {
			one[byte(v>>(8*i))]++
		}
		for b, times := range one {
			all[b] += times
		}
		planes += entropy(&one, len(n.values))
	}
	return planes, entropy(&all, n.size*len(n.values)) * float64(n.size)
}

// entropy is the Shannon entropy of bytes that come so many times, in bits a byte.
func entropy(times *[256]int, total int) (bits float64) {
	for _, n := range times {
		if n > 0 {
			bits -= float64(n) / float64(total) * math.Log2(float64(n)/float64(total))
		}
	}
	return bits
}

func (n *numbers[T]) encode(dst []byte) coded {
	c := coded{encoding: n.coding, bounds: n.watch.bounds()}
	switch n.coding {
	case pqformat.RLEDictionary:
		c.data = appendIndexed(dst, n.indexes, len(n.dict.keys))
		if _, full := n.width(); full {
			n.coding = n.otherwise()
		}
	case pqformat.DeltaBinaryPacked:
		c.data = appendDelta(dst, n.values)
	case pqformat.ByteStreamSplit:
		c.data, c.unit = appendSplit(dst, n.values), len(n.values)
	default:
		c.data = appendPlain(dst, n.values)
	}
	n.values, n.indexes = n.values[:0], n.indexes[:0]
	return c
}

func (n *numbers[T]) end(dst []byte) ([]byte, int) {
	dst, keys := appendPlain(dst, n.dict.keys), len(n.dict.keys)
	n.coding = pqformat.Plain
	n.dict.reset()
	return dst, keys
}

func appendPlain[T int32 | int64](dst []byte, values []T) []byte {
	switch values := any(values).(type) {
	case []int32:
		for _, v := range values {
			dst = binary.LittleEndian.AppendUint32(dst, uint32(v))
		}
	case []int64:
		for _, v := range values {
			dst = binary.LittleEndian.AppendUint64(dst, uint64(v))
		}
	}
	return dst
}

// The library's encoders overwrite what they are given: dst is what is before.

func appendDelta[T int32 | int64](dst []byte, values []T) []byte {
	var e delta.BinaryPackedEncoding
	var out []byte
	switch values := any(values).(type) {
	case []int32:
		out, _ = e.EncodeInt32(dst[len(dst):], values) // it never fails
	case []int64:
		out, _ = e.EncodeInt64(dst[len(dst):], values)
	}
	return join(dst, out)
}

func appendSplit[T int32 | int64](dst []byte, values []T) []byte {
	var e bytestreamsplit.Encoding
	var out []byte
	switch values := any(values).(type) {
	case []int32:
		out, _ = e.EncodeInt32(dst[len(dst):], values)
	case []int64:
		out, _ = e.EncodeInt64(dst[len(dst):], values)
	}
	return join(dst, out)
}

// join gives dst with what was made behind it, there or elsewhere.
func join(dst, more []byte) []byte {
	if free := dst[len(dst):cap(dst)]; len(more) > 0 && len(free) >= len(more) && &free[0] == &more[0] {
		return dst[:len(dst)+len(more)]
	}
	return append(dst, more...)
}
