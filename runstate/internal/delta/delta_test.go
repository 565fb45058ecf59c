package delta

import (
	"bytes"
	"fmt"
	"testing"
)

func tables(n, changed int) (text []byte) {
	for i := range n {
		text = fmt.Appendf(text, `{"table":"t%d","columns":[{"name":"id","type":"int64"}],"position":{"moved":%t}},`, i, i == changed)
	}
	return text
}

func TestSizeFollowsTheChange(t *testing.T) {
	for _, n := range []int{10, 1000} {
		if size := len(Encode(tables(n, -1), tables(n, n/2))); size > 24 {
			t.Errorf("one change among %d tables takes %d bytes", n, size)
		}
	}
}

func FuzzRoundTrip(f *testing.F) {
	f.Add([]byte{}, tables(3, 1))
	f.Add(tables(3, 1), []byte{})
	f.Add(tables(5, 1), tables(9, 3))
	f.Add(tables(9, 0), append(tables(9, 8)[200:], tables(4, 1)...))
	f.Add([]byte("ab"), []byte{0, 1, 2})
	f.Fuzz(func(t *testing.T, base, text []byte) {
		got, err := Apply(base, Encode(base, text))
		if err != nil || !bytes.Equal(got, text) {
			t.Errorf("got %q, %v", got, err)
		}
		_, _ = Apply(base, text) // an invalid delta must not panic
	})
}
