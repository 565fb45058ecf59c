package format

import (
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
)

func TestCountingAlikeValuesChangesNothing(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(words string) string {
		all := strings.Split(words, "|")
		return all[random.IntN(len(all))]
	}
	kinds := []func() string{
		func() string {
			return pick("||-") + pick("0|7|10|999|12345678|123456789012|999999999999999999") +
				pick("|||.0|.5|.00|.50|.000|.125|.0000000001|.12345678901234|.30000000000000004|.123456789012345678")
		},
		func() string { return pick("2024-02-29|1999-12-31|0001-01-01") },
		func() string {
			return pick("2024|1970|1600|2300") + "-01-02 03:04:05" + pick("|.5|.123456|.1234567|.1234560")
		},
		func() string {
			return pick("2024|1970|1600|2300") + "-01-02T03:04:05" + pick("|.5|.123456|.1234567") + pick("Z|Z|+01:00|-0730")
		},
	}
	counted := 0
	for range 3000 {
		var tally Tally
		var want Guess
		var census Census
		kind := kinds[random.IntN(len(kinds))]
		for range 40 {
			text := append(make([]byte, 0, random.IntN(80)), kind()...)
			if random.IntN(30) == 0 {
				text = append(text[:0], pick("007|-|1.|.5|1e5|+1|NaN|x||2023-02-29|1,5|1.2.3")...)
			}
			if tally.countAlike(text) {
				counted++
			} else {
				tally.Add(text)
			}
			want.Add(text)
			census.Add(text, false)
			if tally.Guess != want || !reflect.DeepEqual(tally.Census.Extent(), census.Extent()) {
				t.Fatalf("after %q: got %+v %+v, want %+v %+v", text, tally.Guess, tally.Census.Extent(), want, census.Extent())
			}
		}
	}
	if counted < 10_000 {
		t.Errorf("only %d values took the fast path", counted)
	}
}
