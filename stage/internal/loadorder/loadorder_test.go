package loadorder

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestSortRespectsReferencesOrFindsACycle(t *testing.T) {
	random, cycles := rand.New(rand.NewPCG(1, 2)), 0
	for range 2000 {
		const n = 6
		var references []Reference
		for range random.IntN(9) {
			references = append(references, Reference{Child: random.IntN(n), Parent: random.IntN(n), Deferrable: random.IntN(3) == 0})
		}
		order, cycle := Sort(n, references)
		for i, r := range cycle {
			if r.Deferrable || r.Child == r.Parent || r.Parent != cycle[(i+1)%len(cycle)].Child {
				t.Fatalf("%v: %v is not a cycle of strict references", references, cycle)
			}
		}
		if cycle != nil {
			cycles++
			continue
		}
		if !slices.Equal(slices.Sorted(slices.Values(order)), []int{0, 1, 2, 3, 4, 5}) {
			t.Fatalf("%v: order %v", references, order)
		}
		for _, r := range references {
			if !r.Deferrable && slices.Index(order, r.Parent) > slices.Index(order, r.Child) {
				t.Fatalf("%v: order %v breaks %v", references, order, r)
			}
		}
	}
	if cycles == 0 {
		t.Error("no case had a cycle")
	}
}

func TestSortFollowsDeferrableReferencesWhereItCan(t *testing.T) {
	order, _ := Sort(3, []Reference{{Child: 0, Parent: 2, Deferrable: true}, {Child: 2, Parent: 1}})
	if !slices.Equal(order, []int{1, 2, 0}) {
		t.Errorf("got %v", order)
	}
}
