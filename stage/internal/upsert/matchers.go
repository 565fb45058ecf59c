package upsert

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/multiset"
)

// The states of a key, besides the results of a lookup.
const (
	unexpected = "u"
	excluded   = "x"
)

// keyMatcher nets the states of each key: stored, then looked up, and last set aside.
type keyMatcher struct {
	table          Table
	version        int // as in Traits
	results, aside *netter
}

func (m *keyMatcher) scan(ctx context.Context) error {
	return m.table.Scan(ctx, func(key Tuple) error { return m.results.put(Op{Key: key, Values: Tuple(unexpected)}) })
}

// expect sets aside the keys whose stored version is higher, which no run would overwrite.
func (m *keyMatcher) expect(ctx context.Context, ops []Op) (err error) {
	old := make([]bool, len(ops))
	if versioned, ok := m.table.(SQLTable); ok && m.version != 0 {
		if old, err = readOutdated(ctx, versioned, ops); err != nil {
			return err
		}
	}
	return lookUp(ctx, m.table, ops, func(result Op) error {
		if old[0] {
			result.Values = Tuple(excluded)
		}
		old = old[1:]
		return m.results.put(result)
	})
}

func (m *keyMatcher) setAside(ctx context.Context, ops []Op) error {
	for i, op := range ops {
		ops[i] = Op{Delete: true, Key: op.Key}
	}
	return lookUp(ctx, m.table, ops, func(stored Op) error {
		return m.aside.put(Op{Key: stored.Key, Values: Tuple(excluded)})
	})
}

func (m *keyMatcher) result(ctx context.Context) (diff features.TableDiff, _ error) {
	if err := m.aside.drain(ctx, m.results.put); err != nil {
		return diff, err
	}
	err := m.results.drain(ctx, func(op Op) error {
		switch state := string(op.Values); {
		case state == excluded:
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
	return diff, err
}

func (m *keyMatcher) close() {
	m.results.close()
	m.aside.close()
}

// Digester is a Table whose rows can be compared without a key. Two rows have the same digest if the table
// stores the same values for them.
type Digester interface {
	Digests(ctx context.Context, ops []Op, visit func(digest []byte)) error
	ScanDigests(ctx context.Context, visit func(digest []byte)) error
}

// rowMatcher is for a mirror without a key. Its pending changes are inserts, which together with the stored
// rows must equal the copy.
type rowMatcher struct {
	table           Digester
	rows            *multiset.Diff
	copied, pending int64
}

func (m *rowMatcher) adder(side multiset.Side) func([]byte) {
	return func(digest []byte) { m.rows.Add(side, digest) }
}

func (m *rowMatcher) scan(ctx context.Context) error {
	return m.table.ScanDigests(ctx, m.adder(multiset.Actual))
}

func (m *rowMatcher) expect(ctx context.Context, ops []Op) error {
	m.copied += int64(len(ops))
	return m.table.Digests(ctx, ops, m.adder(multiset.Expected))
}

func (m *rowMatcher) setAside(ctx context.Context, ops []Op) error {
	m.pending += int64(len(ops))
	return m.table.Digests(ctx, ops, m.adder(multiset.Actual))
}

func (m *rowMatcher) result(context.Context) (diff features.TableDiff, _ error) {
	diff.Missing.Rows, diff.Unexpected.Rows = m.rows.Result()
	diff.Equal = m.copied - m.pending - diff.Missing.Rows
	diff.SetAside = m.pending
	return diff, nil
}

func (*rowMatcher) close() {}
