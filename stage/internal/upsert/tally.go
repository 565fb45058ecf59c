package upsert

import (
	"bytes"
	"encoding/binary"

	"github.com/clinkctl/clinkctl/stage"
)

// rowRole is what a row means to a scanComparison, which compares a table with its source.
type rowRole int

const (
	storedRow   rowRole = iota // the table has it
	expectedRow                // the table should have it
	deletedRow                 // the table should not have its key
	pendingRow                 // a change that the next run will apply
	rowRoles                   // the number of roles
)

// tally sums up the rows of one key. It consists of 8-byte numbers: the count of rows in each role,
// the digest of a stored row, and the digest of the source's last row. Expected rows count only if
// they follow the last delete.
type tally []byte

const (
	digestsAt  = 8 * rowRoles
	tallyBytes = digestsAt + 2*8
)

func (t tally) count(r rowRole) int64       { return int64(binary.LittleEndian.Uint64(t[8*r:])) }
func (t tally) setCount(r rowRole, n int64) { binary.LittleEndian.PutUint64(t[8*r:], uint64(n)) }

// digest returns the bytes of t that hold the digest for a role. All the source's roles share one.
// In a table without a primary key, a row's digest also serves as its key.
func (t tally) digest(r rowRole) []byte {
	if r == storedRow {
		return t[digestsAt : digestsAt+8]
	}
	return t[digestsAt+8:]
}

// set makes t the tally of one row.
func (t tally) set(r rowRole, digest uint64) {
	clear(t)
	t.setCount(r, 1)
	binary.LittleEndian.PutUint64(t.digest(r), digest)
}

// addTally adds the tally of a key's later rows to that of its earlier rows, in place. It serves as
// buffer.combine.
func addTally(earlier, later Tuple) {
	sum, next := tally(earlier), tally(later)
	if next.count(deletedRow) > 0 {
		sum.setCount(expectedRow, 0)
	}

	for r := range rowRoles {
		if n := next.count(r); n > 0 {
			sum.setCount(r, sum.count(r)+n)
			copy(sum.digest(r), next.digest(r))
		}
	}
}

// judgeKey adds a key to the category of diff that its tally shows. A key with a pending change is
// set aside without being compared. A key that is stored more than once counts as altered.
func (t tally) judgeKey(key Tuple, diff *stage.TableDiff) {
	stored, expected := t.count(storedRow), t.count(expectedRow) > 0

	switch {
	case t.count(pendingRow) > 0:
		diff.SetAside++
	case !expected && t.count(deletedRow) == 0:
		diff.Unexpected.Add(key.All())
	case !expected && stored > 0:
		diff.Undeleted.Add(key.All())
	case !expected:
		diff.Equal++
	case stored == 0:
		diff.Missing.Add(key.All())
	case stored > 1 || !bytes.Equal(t.digest(storedRow), t.digest(expectedRow)):
		diff.Altered.Add(key.All())
	default:
		diff.Equal++
	}
}

// judgeRows adds a tally of identical rows to diff, for a mirror without a key. Such a mirror's
// pending changes are all inserts, which the source has already and the table does not.
func (t tally) judgeRows(diff *stage.TableDiff) {
	stored := t.count(storedRow)
	due := max(0, t.count(expectedRow)-t.count(pendingRow))

	diff.SetAside += t.count(pendingRow)
	diff.Equal += min(stored, due)
	diff.Missing.Rows += max(0, due-stored)
	diff.Unexpected.Rows += max(0, stored-due)
}
