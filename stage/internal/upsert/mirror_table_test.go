package upsert

import (
	"math/rand/v2"
	"testing"
)

func TestColumnGroupsKeepTheOrderOfEachKey(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for round := range 2000 {
		var ops []Op
		var unchanged []string
		for seq := range int64(1 + random.IntN(30)) {
			op := Op{Seq: seq, id: random.Int32N(5)}
			if random.IntN(5) == 0 {
				op.From, op.fromID = Tuple("old"), random.Int32N(5)
			}
			ops, unchanged = append(ops, op), append(unchanged, []string{"", "\x01\x00", "\x01\x01"}[random.IntN(3)])
		}
		ordered := round%4 == 0
		latest := map[int32]int64{}
		var count int64
		for _, group := range groupByColumns(ops, unchanged, ordered) {
			for _, op := range group.ops {
				ids := []int32{op.id}
				if changesKey(op) {
					ids = append(ids, op.fromID)
				}
				for _, id := range ids {
					if op.Seq < latest[id] || ordered && op.Seq != count || group.unchanged != unchanged[op.Seq] {
						t.Fatalf("round %d: operation %d of %+v, with %q, is misplaced", round, op.Seq, ops, unchanged)
					}
					latest[id] = op.Seq
				}
				count++
			}
		}
		if count != int64(len(ops)) {
			t.Fatalf("round %d: %d of %d operations are left", round, count, len(ops))
		}
	}
}
