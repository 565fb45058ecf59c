package upsert

import (
	"math"
	"math/big"
	"strconv"

	"github.com/clinkctl/clinkctl/columnar"
)

// FitsFloat reports whether the text of a typed number equals the nearest float of so many bits, or
// that float's shortest text. Strings and invalid numbers pass.
func FitsFloat(text []byte, bits int, from columnar.Kind) bool {
	if from.Spans() || from == columnar.Float32 {
		return true
	}
	if bits == 64 && (from == columnar.Float64 || len(text) <= 15) {
		return true
	}
	f, err := strconv.ParseFloat(string(text), bits)
	if err != nil || math.IsNaN(f) || math.IsInf(f, 0) {
		return true
	}
	if wide, _ := strconv.ParseFloat(string(text), 64); from == columnar.Float64 && wide == f {
		return true
	}
	value, ok := new(big.Rat).SetString(string(text))
	shortest, _ := new(big.Rat).SetString(strconv.FormatFloat(f, 'e', -1, bits))
	return !ok || value.Cmp(shortest) == 0 || value.Cmp(new(big.Rat).SetFloat64(f)) == 0
}
