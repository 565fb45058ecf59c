package postgres

import (
	"encoding/binary"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
)

func TestNarrowNumericAgreesWithGeneral(t *testing.T) {
	random, accepted := rand.New(rand.NewPCG(1, 2)), 0
	for range 50_000 {
		precision := 1 + random.IntN(columnar.Narrow)
		typ := columnar.Type{Kind: columnar.Decimal, Precision: precision, Scale: random.IntN(precision + 1)}
		words := []int{random.IntN(6), random.IntN(11) - 6, []int{0, negative, 0, 0xC000}[random.IntN(4)], typ.Scale}
		for range words[0] {
			words = append(words, []int{9999, 9990, 9900, 9000, 1, random.IntN(10000)}[random.IntN(6)])
		}
		var cell []byte
		for _, word := range words {
			cell = binary.BigEndian.AppendUint16(cell, uint16(word))
		}
		var got, want columnar.Vector
		gotBad, wantBad := decodeNumeric(typ)(&got, cell, 0), decodeAnyNumeric(typ)(&want, cell, 0)
		if !reflect.DeepEqual(got, want) || !reflect.DeepEqual(gotBad, wantBad) {
			t.Fatalf("%v as %s: got %v, %v; want %v, %v", words, typ, got.I64, gotBad, want.I64, wantBad)
		}
		accepted += len(got.I64)
	}
	if accepted < 5000 {
		t.Errorf("only %d values fitted their type", accepted)
	}
}
