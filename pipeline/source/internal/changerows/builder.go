package changerows

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
)

// Commit identifies a transaction, or the moment of a copy.
type Commit struct {
	Position int64 // increases with each transaction
	Micros   int64 // since the Unix epoch
}

// Cell is a value in a change.
type Cell struct {
	Kind byte   // Null, Unchanged or Present
	Text []byte // the value, if it is Present
}

// The kinds of a Cell.
const (
	Null      = 'n'
	Unchanged = 'u' // an update has kept a large value, which the log omits
	Present   = 't'

	absent = 'a' // only in the spool: the job does not read the column, or the change precedes it
)

// cellOf returns the cell for a text, which is nil for NULL.
func cellOf(text []byte) Cell {
	if text == nil {
		return Cell{Kind: Null}
	}
	return Cell{Kind: Present, Text: text}
}

// Layout maps the cells of a table's logged changes to the table's present fields. The two can
// differ, because a change has the columns that the table had when it was made.
type Layout struct {
	table   *Captured
	sources []int // for each of the table's fields, its index in a change, or -1
	key     []int // indexes of the columns whose previous values the job needs

	sourceKey []int // in an unfinished copy, the index of each column that identifies a row, or -1

	before       bool // an update needs its previous row even if it keeps its key
	insertsOnly  bool // a mirror has no key, so it cannot apply updates or deletes
	lacksColumns bool // the logged rows lack a column that the job reads
}

// NewLayout matches the columns of a change with the table's fields, by their present names.
func NewLayout(t *Captured, columns []string) *Layout {
	l := &Layout{table: t, before: t.Needs.Before(), insertsOnly: t.Needs.InsertsOnly()}

	// Correcting a copy requires each row's key, even if the job does not read it, and the previous
	// row of each update.
	var identifying []string
	if t.correction != nil {
		identifying = t.correction.key
		l.before = true
	}

	for _, f := range t.Fields {
		at := -1
		if t.Needs.Reads(f.Name) || slices.Contains(identifying, f.Name) {
			at = slices.Index(columns, f.Name)
			l.lacksColumns = l.lacksColumns || at < 0
		}
		l.sources = append(l.sources, at)
	}

	for i, name := range columns {
		if t.Needs.Previous(name) {
			l.key = append(l.key, i)
		}
	}
	if t.IsUnfinished() {
		for _, name := range t.sourceKey() {
			l.sourceKey = append(l.sourceKey, slices.Index(columns, name))
		}
	}
	return l
}

// needsBefore reports whether the destinations need the previous row of an update.
func (l *Layout) needsBefore(before, after []Cell) bool {
	differs := func(i int) bool { return !bytes.Equal(before[i].Text, after[i].Text) }
	return l.before || slices.ContainsFunc(l.key, differs)
}

// Uses reports whether the builder needs the cell at index i of a change.
func (l *Layout) Uses(i int) bool { return slices.Contains(l.sources, i) || slices.Contains(l.key, i) }

// Builder collects the changes of one window. It stores them in a spool until the run reads them. It
// copies the cells that it is given.
type Builder struct {
	request  changes.Request
	spool    spool
	header   header            // the current transaction, and the number of its latest change
	diverged map[string]string // why a table needs a copy, by Ref

	keptBytes int // estimated memory of the keys that Cascades keeps; see maxKeptBytes

	corrects        bool // changes correct copies instead of being spooled; see NewCorrector
	correctionBytes int  // estimated memory of those corrections
}

// NewBuilder returns a builder, which must be closed.
func NewBuilder(r changes.Request) *Builder {
	return &Builder{request: r, spool: spool{dir: r.TempDir}, diverged: map[string]string{}}
}

// Begin starts a transaction.
func (b *Builder) Begin(c Commit) { b.header = header{Commit: c} }

// Insert adds a new row.
func (b *Builder) Insert(l *Layout, row []Cell) { b.add(l, kindInsert, row) }

// Delete adds a removed row.
func (b *Builder) Delete(l *Layout, row []Cell) { b.add(l, kindDelete, row) }

// Update adds a changed row. before is nil if the log omits it because the key has stayed the same.
// The previous row is added too if the key has changed or the layout always needs it.
func (b *Builder) Update(l *Layout, before, after []Cell) {
	if l.table.IsUnfinished() {
		b.updateUnfinished(l, before, after)
	} else {
		b.updateStored(l, before, after)
	}
}

// updateStored adds the update of a row that the destinations are known to have.
func (b *Builder) updateStored(l *Layout, before, after []Cell) {
	if before != nil && l.needsBefore(before, after) {
		b.add(l, kindBefore, before)
	}
	b.add(l, kindAfter, after)
}

// Truncate adds the removal of all rows. If the window is read to compare a mirror with its source,
// the table also diverges.
func (b *Builder) Truncate(t *Captured) {
	if b.request.Compare {
		b.Diverge(t, "it was truncated since the last run")
	}
	b.add(&Layout{table: t}, kindTruncate, nil)
}

// add numbers a change within its transaction and spools it. A corrector applies the change to the
// table's correction instead.
func (b *Builder) add(l *Layout, k kind, row []Cell) {
	if b.corrects {
		b.correct(l, k, row)
		return
	}

	if l.insertsOnly && k != kindInsert {
		b.Diverge(l.table, "it has no key by which a mirror could apply its updates and deletes")
	}

	b.header.kind = k
	b.header.sequence++
	b.spool.add(&l.table.rows, b.header, l.sources, row)
}

// Diverge records the first reason why a table needs a copy. Reading can go on, to find all such tables.
func (b *Builder) Diverge(t *Captured, format string, args ...any) {
	if !b.HasDiverged(t) {
		b.diverged[t.Table.Ref] = fmt.Sprintf(format, args...)
	}
}

// HasDiverged reports whether a table needs a copy.
func (b *Builder) HasDiverged(t *Captured) bool { return b.diverged[t.Table.Ref] != "" }

// Full reports whether the window should end, because it has the requested amount of changes or has
// used half of the memory for following foreign keys.
func (b *Builder) Full() bool {
	return b.spool.bytes >= b.request.StepBytes || b.keptBytes > maxKeptBytes/2
}

// Err returns the error that the spool has had, or nil. After an error, there is no point in reading
// more of the log.
func (b *Builder) Err() error { return b.spool.err }

// Check returns the spool's error if it has had one, a *changes.Diverged if any table needs a copy,
// and otherwise nil.
func (b *Builder) Check() error {
	if b.spool.err == nil && len(b.diverged) > 0 {
		return &changes.Diverged{Tables: b.diverged}
	}
	return b.spool.err
}

// Close removes the spool.
func (b *Builder) Close() error { return b.spool.close() }
