package upsert

import (
	"cmp"
	"context"
	"slices"
)

// rowMarks tracks the rows of a mirror that foreign keys have changed, and that the run has not
// written since. A row that stays marked would differ from the source; see actionGuard. A rollback
// to a savepoint leaves the marks as they are, because its statements are then repeated.
type rowMarks struct {
	rows    *diskMap  // the mark of each key; nil until there is one
	visited *diskMap  // by key and column: the last statement that has changed it
	count   int64     // the number of marked rows
	last    keyAction // the latest action, which check reports
}

// The marks of a row.
const (
	unmarked   = iota
	rowChanged // any later write to the row's key clears the mark
	rowMoved   // the action has changed the row's key, so only an operation that changes the key clears the mark
)

// keyAction is what a foreign key does to some rows.
type keyAction struct {
	statement int64        // the number of the statement that triggers the action
	cause     *mirrorTable // the table that the statement writes
	key       ForeignKey
	column    string // the column that the action changes, or wholeRow
}

// mark marks the rows that an action changes. It returns those that the same statement has not reached
// before, so that a cycle of references ends.
func (t *mirrorTable) mark(ctx context.Context, rows []Op, action keyAction) (marked []Op, _ error) {
	keys, err := identify(ctx, t.applier.table, t.tx, rows)
	if err != nil {
		return nil, err
	}

	m := &t.marks
	if m.rows == nil {
		m.rows = t.sink.newDiskMap()
		m.visited = t.sink.newDiskMap()
	}
	m.last = action

	mark := int64(rowChanged)
	if slices.Contains(t.applier.Columns[:len(t.columns.Key)], action.column) {
		mark = rowMoved
	}

	for i, key := range keys {
		visit := Tuple(nil).Append(key, []byte(action.column))
		if m.visited.get(visit) == action.statement {
			continue
		}
		m.visited.set(visit, action.statement)
		marked = append(marked, rows[i])

		before := m.rows.get(key)
		if before == unmarked {
			m.count++
		}
		m.rows.set(key, max(before, mark))
	}
	return marked, cmp.Or(m.rows.err, m.visited.err)
}

// unmark clears the marks of rows that the run has just written. highest is the strongest mark that
// the write clears: rowChanged or rowMoved.
func (t *mirrorTable) unmark(ctx context.Context, rows []Op, highest int64) error {
	m := &t.marks
	if m.count == 0 {
		return nil
	}

	keys, err := identify(ctx, t.applier.table, t.tx, rows)
	if err != nil {
		return err
	}

	for _, key := range keys {
		if mark := m.rows.get(key); mark != unmarked && mark <= highest {
			m.rows.set(key, unmarked)
			m.count--
		}
	}
	return m.rows.err
}

// formerKeys returns the keys that some operations move rows away from.
func formerKeys(ops []Op) (keys []Op) {
	for _, op := range ops {
		if changesKey(op) {
			keys = append(keys, Op{Delete: true, Key: op.From})
		}
	}
	return keys
}

// check fails if a mark is left. It blames the table whose change has set off the action.
func (m *rowMarks) check() error {
	if m.count == 0 {
		return nil
	}
	return m.last.cause.blame(unrepeatedAction(m.last.key))
}

// reset clears all marks, and frees their storage.
func (m *rowMarks) reset() {
	m.rows.close()
	m.visited.close()
	*m = rowMarks{}
}
