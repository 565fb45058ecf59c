package postgres

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"

	"github.com/jackc/pglogrepl"

	"github.com/clinkctl/clinkctl/pipeline/internal/changes"
)

// decoding turns pgoutput's messages into spooled rows. It parses those with rows itself, because the
// library allocates for every value.
type decoding struct {
	batch  *batch
	from   position
	to     *position // its LSN is set from the start if the window ends at a snapshot
	marker pglogrepl.LSN
	exact  bool // it does

	tables    map[uint32]*followed // by the OID of a leaf that is followed
	relations map[uint32]*layout
	dropped   map[uint32]bool   // the leaves among them that no longer belong to their table
	stale     map[string]string // why a table needs a copy, by Ref; one pass finds them all

	unverified bool // the position's witness has yet to appear
	done       bool

	// The current transaction.
	header   changeHeader
	skipping bool
	old, new []cell
}

// layout is the columns of a leaf, as they were when the following changes were made.
type layout struct {
	*pglogrepl.RelationMessage
	table   *followed
	sources []int  // for each of the table's present columns, its index here or -1; nil until it is used
	key     []int  // of the columns whose previous values the job needs
	before  bool   // see changes.Needs
	partial []bool // for each present column, whether an update may omit its value

	insertsOnly bool // see changes.Needs
}

// cell is a value of a tuple. Its kind is 'n' for NULL, 'u' for an unchanged large value or 't' for text.
type cell struct {
	kind byte
	text []byte
}

func newDecoding(b *batch, to *position, marker pglogrepl.LSN) *decoding {
	d := &decoding{batch: b, from: b.from, to: to, marker: marker, exact: to.LSN != 0, tables: map[uint32]*followed{}, relations: map[uint32]*layout{},
		dropped: map[uint32]bool{}, stale: map[string]string{}}
	for _, t := range b.tables {
		for _, leaf := range t.dropped { // the log still has their last changes
			oid, _ := strconv.ParseUint(leaf, 10, 32)
			d.tables[uint32(oid)], d.dropped[uint32(oid)] = t, true
		}
		for _, leaf := range t.leaves {
			if oid, _ := strconv.ParseUint(leaf.OID, 10, 32); !slices.Contains(t.copied, leaf.OID) {
				d.tables[uint32(oid)] = t
			}
		}
	}
	return d
}

func diverged(t *followed, format string, args ...any) error {
	return &changes.Diverged{Tables: map[string]string{t.Table.Ref: fmt.Sprintf(format, args...)}}
}

func (d *decoding) message(data []byte) error {
	if kind := data[0]; kind == 'I' || kind == 'U' || kind == 'D' {
		if l := d.relations[binary.BigEndian.Uint32(data[1:])]; l != nil && !d.skipping {
			return d.change(l, kind, data[5:])
		}
		return nil
	}
	parsed, err := pglogrepl.Parse(data)
	switch m := parsed.(type) {
	case *pglogrepl.BeginMessage:
		return d.begin(witness{m.FinalLSN, m.CommitTime.UnixMicro()})
	case *pglogrepl.CommitMessage:
		// A later window would not know the dropped leaves.
		endsStep := d.batch.spool.bytes >= d.batch.request.StepBytes && len(d.dropped) == 0
		if !d.exact && !d.skipping && !d.unverified && (m.TransactionEndLSN > d.marker || endsStep) {
			d.to.LSN, d.done = m.TransactionEndLSN, true
		}
	case *pglogrepl.RelationMessage:
		if t := d.tables[m.RelationID]; t != nil {
			d.relations[m.RelationID] = &layout{RelationMessage: m, table: t, insertsOnly: t.needs.InsertsOnly()}
		}
	case *pglogrepl.TruncateMessage:
		return d.truncate(m.RelationIDs)
	}
	return err
}

func (d *decoding) begin(commit witness) error {
	from := d.from
	if d.unverified && commit.LSN >= from.Witness.LSN {
		if d.unverified = false; commit != from.Witness {
			return &changes.Diverged{Log: fmt.Sprintf("the source was restored to a time before the job's position %s", from.LSN)}
		}
	}
	d.header = changeHeader{position: int64(commit.LSN), micros: commit.Micros}
	d.to.Witness, d.skipping = commit, commit.LSN < from.LSN
	if d.exact && commit.LSN >= d.to.LSN {
		d.done, d.skipping = !d.unverified, true
	}
	return nil
}

func (d *decoding) truncate(leaves []uint32) error {
	counts := map[*followed]int{}
	for _, oid := range leaves {
		if !d.dropped[oid] {
			counts[d.tables[oid]]++
		}
	}
	for _, t := range d.batch.tables {
		switch n := counts[t]; {
		case n == 0 || d.skipping:
		case d.batch.request.Compare:
			d.stale[t.Table.Ref] = "it was truncated since the last run"
		case n < len(t.leaves)-len(t.copied):
			return diverged(t, "one of its partitions was truncated")
		default:
			d.emit(&layout{table: t}, kindTruncate, nil)
		}
	}
	return d.batch.spool.err
}

// bind matches a layout with the table's present columns.
func (l *layout) bind() error {
	t := l.table
	l.sources, l.partial, l.before = slices.Repeat([]int{-1}, len(t.state.Columns)), make([]bool, len(t.state.Columns)), t.needs.Before()
	for i, c := range l.Columns {
		at := t.state.column(c.Name)
		if t.needs.Previous(c.Name) {
			l.key = append(l.key, i)
		}
		switch {
		case at < 0 && !t.state.knows(c.Name) && l.isRoot():
			return diverged(t, "its column %s was added and then renamed or dropped", c.Name)
		case at < 0 || !t.needs.Reads(c.Name):
		case !sameValues(c.DataType, t.state.Columns[at].Type):
			return diverged(t, "column %s had another type for a while", c.Name)
		case c.Flags&1 == 0 && t.needs.Previous(c.Name):
			return diverged(t, "the log lacks the previous values of column %s, because the replica identity did not include it", c.Name)
		default:
			l.sources[at], l.partial[at] = i, !t.needs.Value(c.Name) && !t.needs.Previous(c.Name)
		}
	}
	return nil
}

// isRoot reports whether the leaf has only the table's columns, unlike one that merely inherits them.
func (l *layout) isRoot() bool {
	t := l.table
	return t.root.Kind == partitionedTable || t.root.OID == strconv.FormatUint(uint64(l.RelationID), 10)
}

func parseTuple(cells []cell, data []byte) (_ []cell, rest []byte) {
	n, data := binary.BigEndian.Uint16(data), data[2:]
	for cells = cells[:0]; n > 0; n-- {
		c := cell{kind: data[0]}
		if data = data[1:]; c.kind == 't' {
			end := 4 + int(binary.BigEndian.Uint32(data))
			c.text, data = data[4:end], data[end:]
		}
		cells = append(cells, c)
	}
	return cells, data
}

// change takes an insert, update or delete. Its old tuple, if any, has the key ('K') or all columns ('O').
func (d *decoding) change(l *layout, kind byte, data []byte) error {
	if l.insertsOnly && kind != 'I' {
		d.stale[l.table.Table.Ref] = "it has no key by which a mirror could apply its updates and deletes"
		return nil
	}
	if l.sources == nil {
		if err := l.bind(); err != nil {
			return err
		}
	}
	hasOld := data[0] != 'N'
	if hasOld {
		d.old, data = parseTuple(d.old, data[1:])
	}
	if kind == 'D' {
		d.emit(l, kindDelete, d.old)
		return d.batch.spool.err
	}
	d.new, _ = parseTuple(d.new, data[1:])
	for at, i := range l.sources {
		if i < 0 || d.new[i].kind != 'u' {
			continue
		}
		if hasOld && d.old[i].kind == 't' {
			d.new[i] = d.old[i]
		} else if !l.partial[at] {
			return diverged(l.table, "the log lacks a large value of column %s, because the replica identity was not FULL", l.Columns[i].Name)
		}
	}
	if kind == 'I' {
		d.emit(l, kindInsert, d.new)
		return d.batch.spool.err
	}
	if hasOld && (l.before || slices.ContainsFunc(l.key, func(i int) bool { return !bytes.Equal(d.old[i].text, d.new[i].text) })) {
		d.emit(l, kindBefore, d.old)
	}
	d.emit(l, kindAfter, d.new)
	return d.batch.spool.err
}

func (d *decoding) emit(l *layout, kind changeKind, tuple []cell) {
	d.header.kind = kind
	d.header.sequence++
	d.batch.spool.add(&l.table.rows, d.header, l.sources, tuple)
}
