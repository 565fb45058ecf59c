package postgres

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"

	"github.com/jackc/pglogrepl"

	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
)

// decoding turns pgoutput's messages into the change rows of one window. It parses inserts,
// updates and deletes itself, because the library allocates for every value.
type decoding struct {
	batch          *batch
	rows           *changerows.Builder
	from           position
	to             *position     // receives the window's end and the last commit seen
	marker         pglogrepl.LSN // the message that this run has written to the log to mark the present
	endsAtSnapshot bool          // the window ends at the snapshot of a copy, so to.LSN is set from the start

	tables    map[uint32]*followed // the table of each leaf whose changes are exported, by the leaf's OID
	relations map[uint32]*layout   // the latest layout of each such leaf
	dropped   map[uint32]bool      // the leaves that no longer belong to their table

	// unverified means that from.Witness, the last commit that the previous run saw, has yet to
	// appear. Seeing it again proves that the server was not restored to an earlier time.
	unverified bool
	done       bool // the window's end has been reached

	// The current transaction.
	xid      uint32
	skipping bool              // the transaction is outside the window
	old, new []changerows.Cell // buffers for a row before and after a change
}

// layout is the columns of a leaf, as they were when the following changes were made.
type layout struct {
	*pglogrepl.RelationMessage
	table *followed
	rows  *changerows.Layout // nil until bind is called for the first change
	whole []bool             // for each column, whether the job needs its value in every update

	labels map[int]labelCheck // by index, for the columns that the job reads and that contain enums
}

// newDecoding returns the decoding of a batch's window. It ignores the changes of leaves that are
// copied, because the copy includes them.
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
		// The log still has the last changes of dropped leaves.
		for _, leaf := range t.dropped {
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

// message handles one pgoutput message, and sets d.done if it ends the window.
func (d *decoding) message(ctx context.Context, data []byte) error {
	// An insert, update or delete has its kind, the OID of its leaf, and then its tuples.
	if kind := data[0]; kind == 'I' || kind == 'U' || kind == 'D' {
		if l := d.relations[binary.BigEndian.Uint32(data[1:])]; l != nil && !d.skipping {
			d.change(l, kind, data[5:])
			return cmp.Or(d.rows.RereadIfDue(ctx, l.table.Captured), d.rows.Err())
		}
		return nil
	}

	parsed, err := pglogrepl.Parse(data)
	switch m := parsed.(type) {
	case *pglogrepl.BeginMessage:
		d.xid = m.Xid
		return d.begin(witness{LSN: m.FinalLSN, Micros: m.CommitTime.UnixMicro()})
	case *pglogrepl.CommitMessage:
		if d.endsAfter(m.TransactionEndLSN) {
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

// endsAfter reports whether the window ends with the transaction that has just committed at lsn.
func (d *decoding) endsAfter(lsn pglogrepl.LSN) bool {
	if d.skipping || d.unverified {
		return false
	}

	// A window that has reached its size limit ends early, unless leaves were dropped: a later window
	// would not know them, and would miss their changes.
	mayEndEarly := len(d.dropped) == 0
	if d.endsAtSnapshot {
		return mayEndEarly && d.batch.copier.IsFull() && lsn < d.to.LSN
	}
	return lsn > d.marker || mayEndEarly && d.rows.Full()
}

// begin starts the transaction with the given commit. It verifies the previous run's witness, and
// decides whether the transaction belongs to the window.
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
	d.skipping = commit.LSN < from.LSN // an earlier run has exported the transaction

	// The first transaction after the snapshot ends the window, and serves only as its witness.
	if d.endsAtSnapshot && commit.LSN >= d.to.LSN {
		d.done = !d.unverified
		d.skipping = true
	}
	return nil
}

// truncate handles a TRUNCATE of the given leaves.
func (d *decoding) truncate(leaves []uint32) {
	emptied := map[*followed][]string{}
	for _, oid := range leaves {
		if t := d.tables[oid]; !d.dropped[oid] {
			emptied[t] = append(emptied[t], strconv.FormatUint(uint64(oid), 10))
		}
	}

	for _, t := range d.batch.tables {
		switch n := len(emptied[t]); {
		case n == 0 || d.skipping:
		case n < len(t.leaves)-len(t.copied):
			d.truncatePartitions(t, emptied[t])
		default:
			d.rows.Truncate(t.Captured)
		}
	}
}

// truncatePartitions deletes the ranges of some of a table's followed leaves. If its destinations cannot
// do that, the table diverges: it needs a new copy.
func (d *decoding) truncatePartitions(t *followed, oids []string) {
	ranges, ok := t.rangesOf(t.state, oids)
	if !ok {
		d.rows.Diverge(t.Captured, "one of its partitions was truncated")
	}
	for _, r := range ranges {
		d.rows.DeleteRange(t.Captured, r)
	}
}

// bind matches the columns of a layout with the table's present columns, and completes the layout. If
// changes in this layout cannot be exported correctly, it marks the table as diverged, so that it needs a
// new copy.
func (d *decoding) bind(l *layout) {
	t := l.table
	var logged []string
	for _, c := range l.Columns {
		logged = append(logged, c.Name)
	}
	names, doubt := t.matchColumns(strconv.FormatUint(uint64(l.RelationID), 10), logged)
	if doubt != "" {
		d.rows.Diverge(t.Captured, "%s", doubt)
	}

	l.rows = changerows.NewLayout(t.Captured, names)
	l.whole = make([]bool, len(names))
	l.labels = map[int]labelCheck{}
	for i, name := range names {
		at := t.state.column(name)
		if at < 0 || !t.Needs.Reads(name) {
			continue
		}

		presentType := t.state.Columns[at].Type
		l.whole[i] = t.Needs.Value(name) || t.Needs.Previous(name)
		if check := t.types.labelCheck(presentType); check != nil {
			l.labels[i] = check
		}

		inIdentity := l.Columns[i].Flags&1 != 0
		switch {
		case !sameValues(l.Columns[i].DataType, presentType):
			d.rows.Diverge(t.Captured, "column %s had another type for a while", name)
		case !inIdentity && t.Needs.Previous(name):
			d.rows.Diverge(t.Captured,
				"the log lacks the previous values of column %s, because the replica identity did not include it", name)
		}
	}
}

// checkLabels marks a table as diverged if a logged row has an enum value whose label may have changed since.
func (d *decoding) checkLabels(l *layout, row []changerows.Cell) {
	for i, check := range l.labels {
		if row[i].Kind != changerows.Present {
			continue
		}
		if label, isStale := check(row[i].Text, d.xid); isStale {
			d.rows.Diverge(l.table.Captured, "the enum value %q of column %s may have been renamed after it was logged", label, l.Columns[i].Name)
		}
	}
}

// change adds an insert ('I'), update ('U') or delete ('D') to the window's rows. data may start
// with the old tuple, which has either the key ('K') or all columns ('O'). Except in a delete, the
// new tuple ('N') follows.
func (d *decoding) change(l *layout, kind byte, data []byte) {
	if l.rows == nil {
		d.bind(l)
	}

	var old []changerows.Cell
	if data[0] != 'N' {
		d.old, data = changerows.ParseTuple(d.old, data[1:])
		old = d.old
		d.checkLabels(l, old)
	}
	if kind == 'D' {
		d.rows.Delete(l.rows, old)
		return
	}

	d.new, _ = changerows.ParseTuple(d.new, data[1:])
	d.checkLabels(l, d.new)

	// The new tuple omits the large values that an update has kept. Take them from the old tuple
	// where possible.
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
