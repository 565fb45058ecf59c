package parquet

import (
	"encoding/binary"
	"slices"

	pqformat "github.com/parquet-go/parquet-go/format"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
)

// With a filter, its columns are read first. The other flat columns then get values only for the wanted
// rows, wherever none of their values can be refused. The unwanted rows stay in the batch, with NULLs.

// rowFilter is a format.RowFilter with its buffers.
type rowFilter struct {
	*format.RowFilter
	batch  columnar.Batch
	wanted []byte // for each row from the first of the queues on

	// The result of positions, which is usually the same for all columns.
	from, n int
	found   []uint16
}

// positions returns the offsets of the wanted ones among n rows.
func (f *rowFilter) positions(from, n int) []uint16 {
	if f.from == from && f.n == n {
		return f.found
	}
	found, count := slices.Grow(f.found[:0], n)[:n], 0
	for i, wanted := range f.wanted[from : from+n] {
		found[count] = uint16(i)
		count += int(wanted)
	}
	f.from = from
	f.n = n
	f.found = found[:count]
	return f.found
}

// isPlain reports whether a column is one leaf whose values reach the batch as they are read.
func (s *columnSource) isPlain() bool {
	return s.node != nil && len(s.node.kids) == 0 && s.leaves[0].most.rep == 0 && s.caster.Copies()
}

// useFilter accepts a filter of plain columns, unless rows can be rejected, which takes all their values.
func (r *tableReader) useFilter(f *format.RowFilter) {
	needsWork := func(column int) bool { return !r.sources[column].isPlain() }
	if f == nil || r.reject != nil || r.flawed != nil || slices.ContainsFunc(f.Columns, needsWork) {
		return
	}
	r.filter = &rowFilter{RowFilter: f}
	for column := range r.sources {
		if s := &r.sources[column]; s.isPlain() && !slices.Contains(f.Columns, column) {
			s.leaves[0].filter = r.filter
		}
	}
}

// filterRows reads the filter's columns for at most so many rows, and finds the wanted ones. It returns
// the number of rows.
func (r *tableReader) filterRows(most int) (int, error) {
	f, rows := r.filter, min(most, firstStep)
	if r.perRow > 0 {
		rows = min(most, int(format.BlockSize/r.perRow)+1)
	}
	for _, column := range f.Columns {
		n, err := r.sources[column].leaves[0].fill(rows)
		if err != nil {
			return 0, err
		}
		rows = min(rows, n)
	}
	f.batch.Reset(r.columns)
	f.batch.Rows, f.batch.Data = rows, f.batch.Data[:0]
	for _, column := range f.Columns {
		s, v := &r.sources[column], &f.batch.Columns[column]
		_, count := s.leaves[0].end(rows)
		s.leaves[0].queue.values.copyTo(v, &f.batch.Data, count)
		s.node.validFlat(v, s.leaves[0].queue.def[:rows])
	}
	f.batch.Data = slices.Grow(f.batch.Data, format.Slack)
	f.wanted = slices.Grow(f.wanted[:0], rows)[:rows]
	f.n = 0 // so that positions does not reuse its last result
	f.Wanted(&f.batch, f.wanted)
	return rows, nil
}

// picker is a coding that can pass over values.
type picker interface {
	// readAt passes n values, and appends those at some ascending positions among them.
	readAt(v *values, n int, positions []uint16) error
}

// picked is a coding whose read takes only the values at some positions.
type picked struct {
	coding
	count     int
	positions []uint16
}

func (p *picked) read(v *values, _ int) error {
	return p.coding.(picker).readAt(v, p.count, p.positions)
}

// skipsValues reports whether the current page's unwanted values need not be read.
func (s *stream) skipsValues() bool {
	_, can := s.coding.(picker)
	allValid := s.isIndex && len(s.dict.refused.list) == 0 || !s.isIndex && s.proven
	return s.filter != nil && can && allValid
}

// readWanted is read for the queue's last n entries, of which count have values. Unwanted ones become NULL.
func (s *stream) readWanted(n, count int) error {
	q, full := &s.queue, byte(s.most.def)
	def, from := q.def[len(q.def)-n:], q.begun-n
	positions := s.filter.positions(from, n)
	if count == n && full == 1 {
		copy(def, s.filter.wanted[from:])
	} else {
		s.positions = slices.Grow(s.positions[:0], n)[:n]
		positions = dropUnwanted(def, full, s.filter.wanted[from:], s.positions)
	}
	s.picked = picked{s.coding, count, positions}
	kept := len(positions)
	q.count += kept
	if s.isIndex {
		return s.picked.read(&q.values, kept)
	}
	return s.become(&s.picked, &q.values, kept, &q.refused)
}

// dropUnwanted gives the unwanted entries the level of NULL, and returns the positions of the values that remain.
// Levels are 0 or 1. It has no branches, since they could not be predicted.
func dropUnwanted(def []byte, full byte, wanted []byte, positions []uint16) []uint16 {
	value, kept := 0, 0
	for i, level := range def {
		present := 1 ^ level ^ full
		stays := present & wanted[i]
		positions[kept] = uint16(value)
		kept += int(stays)
		value += int(present)
		def[i] = 1 ^ stays ^ full
	}
	return positions[:kept]
}

func (p *plainValues) readAt(v *values, n int, positions []uint16) error {
	if n > len(p.data)/p.width {
		return errEnds
	}
	if p.Type == pqformat.Int64 {
		for _, i := range positions {
			v.I64 = append(v.I64, int64(binary.LittleEndian.Uint64(p.data[8*int(i):])))
		}
	} else {
		for _, i := range positions {
			p.append(v, p.data[int(i)*p.width:][:p.width])
		}
	}
	p.data = p.data[n*p.width:]
	return nil
}

func (p *plainBytes) readAt(v *values, n int, positions []uint16) error {
	for i := range n {
		length, err := p.length(0)
		if err != nil {
			return err
		}
		if len(positions) > 0 && int(positions[0]) == i {
			v.add(p.data[4 : 4+length])
			positions = positions[1:]
		}
		p.data = p.data[4+length:]
	}
	return nil
}

func (x *indexValues) readAt(v *values, n int, positions []uint16) error {
	x.window = slices.Grow(x.window[:0], n)[:n]
	if err := x.hybrid.indexes(x.window); err != nil {
		return err
	}
	for k, i := range positions {
		x.window[k] = x.window[i]
	}
	if !x.pick(v, x.window[:len(positions)]) {
		return errIndex
	}
	return nil
}
