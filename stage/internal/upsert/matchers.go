package upsert

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/table/multiset"
	"github.com/clinkctl/clinkctl/stage"
)

// The states of a key, besides the results of a lookup (absent, different and equal). A state takes
// the place of an operation's values.
const (
	unexpected = "u" // the table has the key, but the source has not mentioned it
	excluded   = "x" // the key is set aside, and not compared
	awaited    = "w" // like excluded, for a key that the table lacks
)

// keyMatcher compares a table with its source by primary key. It records states for each key, of
// which the last one counts: first unexpected for every stored key, then the result of looking up
// each source row, and finally excluded for the keys that have pending changes.
type keyMatcher struct {
	table   Table
	version int // position of the version column among the values, from 1, or 0

	// Both keep the last state of each key. aside holds the excluded keys until the end, so that no
	// later lookup replaces their state.
	results, aside *netter

	scanned, skipped int64 // together, the number of the table's keys
}

// scan records every stored key as unexpected, until a source row replaces that state.
func (m *keyMatcher) scan(ctx context.Context) (int64, error) {
	err := m.table.Scan(ctx, func(key Tuple) error {
		m.scanned++
		return m.results.put(Op{Key: key, Values: Tuple(unexpected)})
	})
	return m.scanned, err
}

func (m *keyMatcher) skip(rows int64) { m.skipped = rows }

// expect looks up source rows in the table, and records the results. It excludes the keys whose
// stored version is higher, because no run would overwrite those rows.
func (m *keyMatcher) expect(ctx context.Context, ops []Op) (err error) {
	old := make([]bool, len(ops))
	if versioned, ok := m.table.(SQLTable); ok && m.version != 0 {
		if old, err = readOutdated(ctx, versioned, ops); err != nil {
			return err
		}
	}

	// lookUp visits the operations in order, so old[0] always belongs to the current one.
	return lookUp(ctx, m.table, ops, func(result Op) error {
		if old[0] {
			result.Values = Tuple(excluded)
		}
		old = old[1:]
		return m.results.put(result)
	})
}

// setAside excludes the keys of pending changes from the comparison. It overwrites ops.
func (m *keyMatcher) setAside(ctx context.Context, ops []Op) error {
	// The lookup only finds how the table spells each key. Looking up deletes compares no values.
	for i, op := range ops {
		ops[i] = Op{Delete: true, Key: op.Key}
	}
	return lookUp(ctx, m.table, ops, func(stored Op) error {
		state := excluded
		if string(stored.Values) == absent {
			state = awaited
		}
		return m.aside.put(Op{Key: stored.Key, Values: Tuple(state)})
	})
}

// result counts the keys by their last state.
func (m *keyMatcher) result(ctx context.Context) (diff stage.TableDiff, _ error) {
	if err := m.aside.drain(ctx, m.results.put); err != nil {
		return diff, err
	}

	var storedAside int64
	err := m.results.drain(ctx, func(op Op) error {
		switch state := string(op.Values); {
		case state == excluded:
			diff.SetAside++
			storedAside++
		case state == awaited:
			diff.SetAside++
		case state == unexpected:
			diff.Unexpected.Add(op.Key.All())
		case op.Delete && state != absent:
			diff.Undeleted.Add(op.Key.All())
		case op.Delete, state == equal:
			diff.Equal++
		case state == absent:
			diff.Missing.Add(op.Key.All())
		default:
			diff.Altered.Add(op.Key.All())
		}
		return nil
	})

	// A lookup can reach a skipped key, as after an update that has changed no value. Adding the skipped
	// keys would count it twice, so the equal keys are those of the table that have no other state.
	if m.skipped > 0 {
		diff.Equal = m.scanned + m.skipped - storedAside - diff.Altered.Rows - diff.Unexpected.Rows - diff.Undeleted.Rows
	}
	return diff, err
}

func (m *keyMatcher) close() {
	m.results.close()
	m.aside.close()
}

// Digester is a Table whose rows can be compared without a key. Two rows have the same digest if the table
// stores the same values for them.
type Digester interface {
	// Digests visits the digest that each operation's row would have in the table.
	Digests(ctx context.Context, ops []Op, visit func(digest []byte)) error
	// ScanDigests visits the digest of every stored row.
	ScanDigests(ctx context.Context, visit func(digest []byte)) error
}

// rowMatcher compares a mirror without a key with a fresh copy of its source, as multisets of row
// digests. Such a mirror's pending changes are all inserts, so together with the stored rows they
// must equal the copy.
type rowMatcher struct {
	table           Digester
	rows            *multiset.Diff
	copied, pending int64 // the numbers of rows passed to expect or skip, and to setAside
}

// adder returns a function that adds a digest to one side of the comparison.
func (m *rowMatcher) adder(side multiset.Side) func([]byte) {
	return func(digest []byte) { m.rows.Add(side, digest) }
}

// scan adds the stored rows to the actual side.
func (m *rowMatcher) scan(ctx context.Context) (rows int64, _ error) {
	err := m.table.ScanDigests(ctx, func(digest []byte) {
		rows++
		m.rows.Add(multiset.Actual, digest)
	})
	return rows, err
}

func (m *rowMatcher) skip(rows int64) { m.copied += rows }

// expect adds rows of the source's copy to the expected side.
func (m *rowMatcher) expect(ctx context.Context, ops []Op) error {
	m.copied += int64(len(ops))
	return m.table.Digests(ctx, ops, m.adder(multiset.Expected))
}

// setAside counts pending inserts as if the table had them already, since the copy includes them.
func (m *rowMatcher) setAside(ctx context.Context, ops []Op) error {
	m.pending += int64(len(ops))
	return m.table.Digests(ctx, ops, m.adder(multiset.Actual))
}

// result counts the rows that only one side has. Without a key, an altered row shows as one missing
// and one unexpected row.
func (m *rowMatcher) result(context.Context) (diff stage.TableDiff, _ error) {
	diff.Missing.Rows, diff.Unexpected.Rows = m.rows.Result()
	diff.Equal = m.copied - m.pending - diff.Missing.Rows
	diff.SetAside = m.pending
	return diff, nil
}

func (*rowMatcher) close() {}
