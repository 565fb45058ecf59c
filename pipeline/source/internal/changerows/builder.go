// Package changerows turns the events of a database's log into the rows of a changes.Batch.
//
// A connector reports transactions and their changes to a Builder, which numbers and spools them. Serve
// then makes each table read its changes, followed by its copy if it has one.
package changerows

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/internal/sources/changes"
)

// Commit identifies a transaction, or the moment of a copy.
type Commit struct {
	Position int64 // increases with each transaction
	Micros   int64 // since the Unix epoch
}

// Cell is a value in a change.
type Cell struct {
	Kind byte
	Text []byte
}

// The kinds of a Cell.
const (
	Null      = 'n'
	Unchanged = 'u' // an update has kept a large value, which the log omits
	Present   = 't'
)

// Layout is the columns of a table's changes, as they were when those were made.
type Layout struct {
	table   *Captured
	sources []int // for each of the table's fields, its index in a change, or -1
	key     []int // indexes of the columns whose previous values the job needs

	before       bool // an update needs its previous row even if it keeps its key
	insertsOnly  bool // a mirror has no key, so it cannot apply updates or deletes
	lacksColumns bool // the logged rows lack a column that the job reads
}

// NewLayout matches the columns of a change with the table's fields, by name.
func NewLayout(t *Captured, columns []string) *Layout {
	l := &Layout{table: t, before: t.Needs.Before(), insertsOnly: t.Needs.InsertsOnly()}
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
	return l
}

// Uses reports whether the builder looks at the cell with an index.
func (l *Layout) Uses(i int) bool { return slices.Contains(l.sources, i) || slices.Contains(l.key, i) }

// Builder collects the changes of one window. It copies the cells that it is given.
type Builder struct {
	request  changes.Request
	spool    spool
	header   header
	diverged map[string]string // why a table needs a copy, by Ref

	keptBytes int // see maxKeptBytes

	corrects        bool // see NewCorrector
	correctionBytes int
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
func (b *Builder) Update(l *Layout, before, after []Cell) {
	differs := func(i int) bool { return !bytes.Equal(before[i].Text, after[i].Text) }
	if before != nil && (l.before || slices.ContainsFunc(l.key, differs)) {
		b.add(l, kindBefore, before)
	}
	b.add(l, kindAfter, after)
}

// Truncate adds the removal of all rows.
func (b *Builder) Truncate(t *Captured) {
	if b.request.Compare {
		b.Diverge(t, "it was truncated since the last run")
	}
	b.add(&Layout{table: t}, kindTruncate, nil)
}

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

// Full reports whether the window has a whole step of changes.
func (b *Builder) Full() bool {
	return b.spool.bytes >= b.request.StepBytes || b.keptBytes > maxKeptBytes/2
}

// Err returns the failure that makes reading on pointless, or nil.
func (b *Builder) Err() error { return b.spool.err }

// Check is like Err, and otherwise returns a *changes.Diverged if a table needs a copy.
func (b *Builder) Check() error {
	if b.spool.err == nil && len(b.diverged) > 0 {
		return &changes.Diverged{Tables: b.diverged}
	}
	return b.spool.err
}

// Close removes the spool.
func (b *Builder) Close() error { return b.spool.close() }
