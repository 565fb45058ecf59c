package page

import (
	"cmp"

	"github.com/clinkctl/clinkctl/columnar"
)

// wides is a store of what a vector has in 128 bits. A file has it in up to 16 bytes, the first the most significant; here they are texts
// of one length.
type wides struct {
	texts
	typ       columnar.Type
	flip      int64 // what makes the order of unsigned values that of signed ones
	any       bool
	low, high columnar.Int128 // flipped
	batch     columnar.Batch
	spans     []columnar.Span
}

func newWides(c Column, s *Settings, t *Tools) *wides {
	w := &wides{typ: c.Type, texts: *newTexts(c, s, t)}
	w.fixed, w.length = true, cmp.Or(c.Length, 16)
	if c.Type.Kind == columnar.UUID {
		w.flip = -1 << 63
	}
	return w
}

func (w *wides) add(_ *columnar.Batch, v *columnar.Vector, from, to int) (int, error) {
	data, spans := w.batch.Data[:0], w.spans[:0]
	for i, value := range v.I128[from:to] {
		if w.typ.Kind == columnar.Decimal && !value.Fits(w.typ.Precision) {
			return from + i, notOf(w.typ)
		}
		spans = append(spans, columnar.Span{Off: uint32(len(data)), Len: uint32(w.length)})
		b := value.BigEndian()
		data = append(data, b[16-w.length:]...)
		value.Hi ^= w.flip
		if !w.any || value.Compare(w.low) < 0 {
			w.low = value
		}
		if !w.any || value.Compare(w.high) > 0 {
			w.high = value
		}
		w.any = true
	}
	w.batch.Data, w.spans = data, spans
	return w.put(&w.batch, spans)
}

func (w *wides) bounds() bounds {
	if !w.any {
		return bounds{}
	}
	return bounds{any: true, min: w.bytes(w.low), max: w.bytes(w.high)}
}

func (w *wides) bytes(v columnar.Int128) []byte {
	v.Hi ^= w.flip
	b := v.BigEndian()
	return b[16-w.length:]
}

func (w *wides) encode(dst []byte) coded {
	c := w.texts.encode(dst)
	c.bounds, c.texts = w.bounds(), 0
	w.any = false
	return c
}
