package upsert

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/clinkctl/clinkctl/stage"
)

func TestTalliesSurviveSpills(t *testing.T) {
	type row struct {
		role   rowRole
		digest uint64
	}
	histories := [][]row{
		{{storedRow, 1}, {expectedRow, 2}, {deletedRow, 0}, {expectedRow, 1}}, // equal
		{{expectedRow, 1}, {deletedRow, 0}},                                   // equal
		{{storedRow, 1}, {expectedRow, 1}, {expectedRow, 2}},                  // altered
		{{storedRow, 1}, {storedRow, 1}, {expectedRow, 1}},                    // altered
		{{deletedRow, 0}, {expectedRow, 1}},                                   // missing
		{{storedRow, 1}, {expectedRow, 1}, {deletedRow, 1}},                   // undeleted
		{{storedRow, 1}}, // unexpected
		{{storedRow, 1}, {pendingRow, 2}, {expectedRow, 2}}, // set aside
	}
	const copies = 50
	for _, maxRows := range []int{20, 300, maxBatchRows} {
		c := &scanComparison{keys: 1, tallies: &netter{buffer: &buffer{combine: addTally}, dir: t.TempDir(), maxRows: maxRows}}
		defer c.Close()
		var keys []int // one for each row
		for key := range copies * len(histories) {
			for range histories[key%len(histories)] {
				keys = append(keys, key)
			}
		}
		taken, one := map[int]int{}, make(tally, tallyBytes)
		for _, i := range rand.New(rand.NewPCG(1, 2)).Perm(len(keys)) {
			key := keys[i]
			next := histories[key%len(histories)][taken[key]]
			taken[key]++
			one.set(next.role, next.digest)
			if err := c.tallies.put(Op{Key: Tuple{}.Append(fmt.Append(nil, key)), Values: Tuple(one)}); err != nil {
				t.Fatal(err)
			}
		}
		diff, err := c.Result(t.Context())
		if got, want := countsOf(diff), [6]int64{2 * copies, 2 * copies, copies, copies, copies, copies}; got != want || err != nil {
			t.Errorf("with %d rows in memory: got %v, want %v: %v", maxRows, got, want, err)
		}
	}
}

func countsOf(d stage.TableDiff) [6]int64 {
	return [6]int64{d.Equal, d.Altered.Rows, d.Missing.Rows, d.Undeleted.Rows, d.Unexpected.Rows, d.SetAside}
}
