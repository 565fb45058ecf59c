package upsert

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
)

func randomOps(n, keys int) (ops []Op) {
	random := rand.New(rand.NewPCG(uint64(n), uint64(keys)))
	for i := range n {
		key := random.IntN(keys)
		ops = append(ops, Op{Delete: random.IntN(3) == 0, Values: Tuple{}.Append(fmt.Append(nil, i), nil),
			Key: Tuple{}.Append(fmt.Append(nil, key), []byte(strings.Repeat("k", key%200)))})
	}
	return ops
}

func TestNetKeepsLastOperationsInOrder(t *testing.T) {
	var b buffer
	for n := 1; n < 150; n++ {
		var want []Op
		b.reset()
		for _, op := range randomOps(n, 1+n%40) {
			b.add(op)
			want = append(slices.DeleteFunc(want, func(o Op) bool { return slices.Equal(o.Key, op.Key) }), op)
		}
		if dropped := b.net(); dropped != n-len(want) || !slices.EqualFunc(b.ops, want, func(a, b Op) bool { a.id = 0; return reflect.DeepEqual(a, b) }) {
			t.Fatalf("dropped %d of %d: got %v, want %v", dropped, n, b.ops, want)
		}
	}
}

func TestNetterSpillsWithinItsLimit(t *testing.T) {
	for _, keys := range []int{1, 10, 5000} {
		n := netter{buffer: &buffer{}, dir: t.TempDir(), maxRows: 55}
		defer n.close()
		got, want := map[string]string{}, map[string]string{}
		for _, op := range randomOps(3200, keys) {
			if err := n.put(op); err != nil {
				t.Fatal(err)
			}
			want[string(op.Key)] = fmt.Sprint(op.Delete, op.Values)
		}
		err := n.drain(t.Context(), func(op Op) error {
			got[string(op.Key)] += fmt.Sprint(op.Delete, op.Values)
			return nil
		})
		if left, _ := os.ReadDir(n.dir); err != nil || !maps.Equal(got, want) || cap(n.ops) > 3*n.maxRows || len(left) > 0 {
			t.Errorf("%d keys: got %d of %d, capacity %d, files %v, error %v", keys, len(got), len(want), cap(n.ops), left, err)
		}
	}
}
