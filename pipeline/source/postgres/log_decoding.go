package postgres

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"

	"github.com/jackc/pglogrepl"

	"github.com/clinkctl/clinkctl/pipeline/internal/sources/changes"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
)

// decoding reports pgoutput's messages to a builder. It parses those with rows itself, because the
// library allocates for every value.
type decoding struct {
	batch          *batch
	rows           *changerows.Builder
	from           position
	to             *position // its LSN is set from the start if the window ends at a snapshot
	marker         pglogrepl.LSN
	endsAtSnapshot bool // it does

	tables    map[uint32]*followed // by the OID of a leaf that is followed
	relations map[uint32]*layout
	dropped   map[uint32]bool // the leaves among them that no longer belong to their table

	unverified bool // the position's witness has yet to appear
	done       bool

	// The current transaction.
	skipping bool
	old, new []changerows.Cell
}

// layout is the columns of a leaf, as they were when the following changes were made.
type layout struct {
	*pglogrepl.RelationMessage
	table *followed
	rows  *changerows.Layout // nil until it is used
	whole []bool             // for each column, whether the job needs its value in every update
}

func newDecoding(b *batch, to *position, marker pglogrepl.LSN) *decoding {
	d := &decoding{
		batch:          b,
		rows:           b.rows,
		from:           b.from,
		to:             to,
		marker:         marker,
		endsAtSnapshot: to.LSN != 0,
		tables:         map[uint32]*followed{},
		relations:      map[uint32]*layout{},
		dropped:        map[uint32]bool{},
	}
	for _, t := range b.tables {
		for _, leaf := range t.dropped { // the log still has their last changes
			oid, _ := strconv.ParseUint(leaf, 10, 32)
			d.tables[uint32(oid)] = t
			d.dropped[uint32(oid)] = true
		}
		for _, leaf := range t.leaves {
			if !slices.Contains(t.copied, leaf.OID) {
				oid, _ := strconv.ParseUint(leaf.OID, 10, 32)
				d.tables[uint32(oid)] = t
			}
		}
	}
	return d
}

func (d *decoding) message(data []byte) error {
	if kind := data[0]; kind == 'I' || kind == 'U' || kind == 'D' {
		if l := d.relations[binary.BigEndian.Uint32(data[1:])]; l != nil && !d.skipping {
			d.change(l, kind, data[5:])
		}
		return d.rows.Err()
	}
	parsed, err := pglogrepl.Parse(data)
	switch m := parsed.(type) {
	case *pglogrepl.BeginMessage:
		return d.begin(witness{LSN: m.FinalLSN, Micros: m.CommitTime.UnixMicro()})
	case *pglogrepl.CommitMessage:
		// A later window would not know the dropped leaves.
		endsStep := d.rows.Full() && len(d.dropped) == 0
		passedMarker := m.TransactionEndLSN > d.marker
		mayEndHere := !d.endsAtSnapshot && !d.skipping && !d.unverified
		if mayEndHere && (passedMarker || endsStep) {
			d.to.LSN = m.TransactionEndLSN
			d.done = true
		}
	case *pglogrepl.RelationMessage:
		if t := d.tables[m.RelationID]; t != nil {
			d.relations[m.RelationID] = &layout{RelationMessage: m, table: t}
		}
	case *pglogrepl.TruncateMessage:
		d.truncate(m.RelationIDs)
	}
	return err
}

func (d *decoding) begin(commit witness) error {
	from := d.from
	if d.unverified && commit.LSN >= from.Witness.LSN {
		d.unverified = false
		if commit != from.Witness {
			return &changes.Diverged{Log: fmt.Sprintf("the source was restored to a time before the job's position %s", from.LSN)}
		}
	}
	d.rows.Begin(changerows.Commit{Position: d.batch.from.commitPosition(commit.LSN), Micros: commit.Micros})
	d.to.Witness = commit
	d.skipping = commit.LSN < from.LSN
	if d.endsAtSnapshot && commit.LSN >= d.to.LSN {
		d.done = !d.unverified
		d.skipping = true
	}
	return nil
}

func (d *decoding) truncate(leaves []uint32) {
	counts := map[*followed]int{}
	for _, oid := range leaves {
		if !d.dropped[oid] {
			counts[d.tables[oid]]++
		}
	}
	for _, t := range d.batch.tables {
		switch n := counts[t]; {
		case n == 0 || d.skipping:
		case n < len(t.leaves)-len(t.copied):
			d.rows.Diverge(t.Captured, "one of its partitions was truncated")
		default:
			d.rows.Truncate(t.Captured)
		}
	}
}

// bind matches a layout with the table's present columns.
func (d *decoding) bind(l *layout) {
	t := l.table
	var names []string
	for _, c := range l.Columns {
		at := t.state.column(c.Name)
		isRead := at >= 0 && t.Needs.Reads(c.Name)
		needsValue := isRead && (t.Needs.Value(c.Name) || t.Needs.Previous(c.Name))
		inIdentity := c.Flags&1 != 0
		names = append(names, c.Name)
		l.whole = append(l.whole, needsValue)
		switch {
		case at < 0 && !t.state.knows(c.Name) && l.isRoot():
			d.rows.Diverge(t.Captured, "its column %s was added and then renamed or dropped", c.Name)
		case !isRead:
		case !sameValues(c.DataType, t.state.Columns[at].Type):
			d.rows.Diverge(t.Captured, "column %s had another type for a while", c.Name)
		case !inIdentity && t.Needs.Previous(c.Name):
			d.rows.Diverge(t.Captured,
				"the log lacks the previous values of column %s, because the replica identity did not include it", c.Name)
		}
	}
	l.rows = changerows.NewLayout(t.Captured, names)
}

// isRoot reports whether the leaf has only the table's columns, unlike one that merely inherits them.
func (l *layout) isRoot() bool {
	t := l.table
	return t.root.Kind == partitionedTable || t.root.OID == strconv.FormatUint(uint64(l.RelationID), 10)
}

// change takes an insert, update or delete. Its old tuple, if any, has the key ('K') or all columns ('O').
func (d *decoding) change(l *layout, kind byte, data []byte) {
	if l.rows == nil {
		d.bind(l)
	}
	var old []changerows.Cell
	if data[0] != 'N' {
		d.old, data = changerows.ParseTuple(d.old, data[1:])
		old = d.old
	}
	if kind == 'D' {
		d.rows.Delete(l.rows, old)
		return
	}
	d.new, _ = changerows.ParseTuple(d.new, data[1:])
	for i, c := range d.new {
		switch {
		case c.Kind != changerows.Unchanged:
		case old != nil && old[i].Kind == changerows.Present:
			d.new[i] = old[i]
		case l.whole[i]:
			d.rows.Diverge(l.table.Captured,
				"the log lacks a large value of column %s, because the replica identity was not FULL", l.Columns[i].Name)
		}
	}
	if kind == 'I' {
		d.rows.Insert(l.rows, d.new)
	} else {
		d.rows.Update(l.rows, old, d.new)
	}
}
