package upsert

import (
	"math"
	"math/big"
	"strconv"

	"github.com/clinkctl/clinkctl/columnar"
)

// FitsFloat reports whether a float column of 32 or 64 bits can store a number without losing
// digits. text is the number, and from is the kind of its source column. The number fits if it
// equals the nearest float, or that float's shortest text, as 0.1 does. Strings and invalid numbers
// pass.
func FitsFloat(text []byte, bits int, from columnar.Kind) bool {
	if from.Spans() || from == columnar.Float32 {
		return true
	}

	// A float64 preserves any 15 decimal digits.
	if bits == 64 && (from == columnar.Float64 || len(text) <= 15) {
		return true
	}

	f, err := strconv.ParseFloat(string(text), bits)
	if err != nil || math.IsNaN(f) || math.IsInf(f, 0) {
		return true
	}

	// The text of a float64 only approximates it, so compare the floats themselves.
	if wide, _ := strconv.ParseFloat(string(text), 64); from == columnar.Float64 && wide == f {
		return true
	}

	value, ok := new(big.Rat).SetString(string(text))
	shortest, _ := new(big.Rat).SetString(strconv.FormatFloat(f, 'e', -1, bits))
	return !ok || value.Cmp(shortest) == 0 || value.Cmp(new(big.Rat).SetFloat64(f)) == 0
}
