package main

import "slices"

const (
	copyKeys      = 3
	copyPages     = 3
	maxCopyWrites = 3
)

// copyRow has the values of a row. The zero value is no row.
type copyRow struct{ small, large uint8 }

func (r copyRow) exists() bool { return r.small != 0 }

// copyTable has a table's rows by key.
type copyTable [copyKeys]copyRow

// hasDuplicate reports whether a unique index on the small value would reject the rows.
func (t *copyTable) hasDuplicate() bool {
	for key, row := range t {
		if row.exists() && slices.ContainsFunc(t[:key], func(r copyRow) bool { return r.small == row.small }) {
			return true
		}
	}
	return false
}

type copyChangeKind uint8

const (
	rowWritten copyChangeKind = iota + 1
	rowDeleted
	tableTruncated
)

// copyChange is an entry of the log. The zero value changes nothing.
type copyChange struct {
	kind        copyChangeKind
	oldKey, key uint8
	row         copyRow // large is 0 if an update has kept that value
}

func (c copyChange) omitsValue() bool { return c.kind == rowWritten && c.row.large == 0 }

// apply makes a change. An omitted value is taken from the old row, and so is missing without one.
func (t *copyTable) apply(c copyChange) {
	if c.omitsValue() {
		c.row.large = t[c.oldKey].large
	}

	switch c.kind {
	case rowWritten, rowDeleted:
		t[c.oldKey] = copyRow{}
		t[c.key] = c.row
	case tableTruncated:
		*t = copyTable{}
	}
}

// copySource is a table with its storage and the part of its log that is not acknowledged.
type copySource struct {
	acknowledged copyTable // the rows before log
	log          [maxCopyWrites]copyChange
	end          uint8 // the length of log

	pages  [copyKeys]uint8 // where each row is stored now, from 1; 0 for no row
	file   uint8           // changes with each rewrite
	writes uint8
}

// at returns the rows after some entries of the log.
func (s *copySource) at(position uint8) copyTable {
	rows := s.acknowledged
	for _, c := range s.log[:position] {
		rows.apply(c)
	}
	return rows
}

// acknowledge discards the log before a position, from which later positions then count.
func (s *copySource) acknowledge(position uint8) {
	s.acknowledged = s.at(position)
	copy(s.log[:], s.log[position:])
	s.end -= position
	clear(s.log[s.end:])
}

// after returns the source after a change that leaves its row on a page.
func (s copySource) after(c copyChange, page uint8) copySource {
	s.log[s.end] = c
	s.end++
	s.pages[c.oldKey] = 0
	s.pages[c.key] = page
	return s
}

// eachWrite visits everything that the application can do next. With reuses, a row takes over the
// first row's initial small value as soon as that is free.
func (s copySource) eachWrite(reuses bool, visit func(copySource, Label)) {
	s.writes++
	values := copyRow{secondValue + s.writes, secondValue + s.writes}
	rows := s.at(s.end)
	if reuses && !slices.ContainsFunc(rows[:], func(r copyRow) bool { return r.small == firstValue }) {
		values.small = firstValue
	}
	for key := range uint8(copyKeys) {
		s.eachWriteOf(key, values, visit)
	}

	s.file++
	truncated := s.after(copyChange{kind: tableTruncated}, 0)
	clear(truncated.pages[:])
	visit(truncated, say("the table is truncated"))

	// A rewrite logs nothing. This one reverses the order of the pages.
	for key, page := range s.pages {
		if page != 0 {
			s.pages[key] = copyPages + 1 - page
		}
	}
	visit(s, say("the table is rewritten"))
}

// eachWriteOf visits the changes of one row.
func (s copySource) eachWriteOf(key uint8, values copyRow, visit func(copySource, Label)) {
	exists := s.pages[key] != 0
	if exists {
		visit(s.after(copyChange{kind: rowDeleted, oldKey: key, key: key}, 0), say("key %d is deleted", key))
	}

	for page := uint8(1); page <= copyPages; page++ {
		whole := copyChange{kind: rowWritten, oldKey: key, key: key, row: values}
		visit(s.after(whole, page), say("key %d is written whole to page %d", key, page))

		for newKey := range uint8(copyKeys) {
			isFree := newKey == key || s.pages[newKey] == 0
			if exists && isFree {
				update := copyChange{kind: rowWritten, oldKey: key, key: newKey, row: copyRow{small: values.small}}
				visit(s.after(update, page), say("key %d becomes key %d on page %d, and keeps its large value", key, newKey, page))
			}
		}
	}
}
