package task

import (
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
)

func TestTextFitsANumberOnlyIfItReadsBack(t *testing.T) {
	for _, c := range []struct {
		kind         columnar.Kind
		scale        int
		fit, misfits string
	}{
		{columnar.Int32, 0, "0|7|-70", "|07|+7|-0| 7|7 |7.0|7.|1e3|1_000|0x1F|NaN"},
		{columnar.Decimal, 2, "7.50|0.00|-0.01|NaN", "7|7.5|7.500|07.50|.50|-0.00|7.50 |7.50e0|nan"},
		{columnar.Decimal, 0, "7", "7.0"},
		{columnar.Decimal, anyScale, "7|7.5|7.500", "7.|1e3|-0.0"},
		{columnar.Float64, 0, "0|7.5|0.1|0.0001|1e-05|100000000000000|1e+15|-Infinity", "7.50|7.0|1e+02|0.10000000000000001|9007199254740993|-0|+Inf|inf|1e999"},
		{columnar.Float32, 0, "0.1|0.0001|1e+06", "0.123456789|16777217|1e+39"},
	} {
		for texts, want := range map[string]bool{c.fit: true, c.misfits: false} {
			for text := range strings.SplitSeq(texts, "|") {
				if survives([]byte(text), c.kind, c.scale) != want {
					t.Errorf("%q in %s with scale %d: got %t", text, c.kind, c.scale, !want)
				}
			}
		}
	}
}

func TestNumberFitsIfItsValueIsKept(t *testing.T) {
	for _, c := range []struct {
		kind         columnar.Kind
		scale        int
		fit, misfits string
	}{
		{columnar.Decimal, 2, "7|7.5|7.500", "7.501"},
		{columnar.Float64, 0, "0.00|0.10|-7.50|100|100.0|0.00001", "0.10000000000000001|9007199254740993"},
		{columnar.Float32, 0, "0.10|1000000.00", "1234567.89|16777217"},
	} {
		for texts, want := range map[string]bool{c.fit: true, c.misfits: false} {
			for text := range strings.SplitSeq(texts, "|") {
				if keepsValue([]byte(text), c.kind, c.scale) != want {
					t.Errorf("%q in %s with scale %d: got %t", text, c.kind, c.scale, !want)
				}
			}
		}
	}
}
