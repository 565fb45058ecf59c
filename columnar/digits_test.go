package columnar

import (
	"bytes"
	"fmt"
	"math"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// checkQuick checks that every parser gives for a text what its careful part does, whatever is behind the text.
func checkQuick(t interface{ Fatalf(string, ...any) }, text, behind string) {
	padded := []byte(text + behind + strings.Repeat("\x00", 64))[:len(text)]
	exact := bytes.Clone([]byte(text))
	exact = exact[:len(exact):len(exact)]
	same := func(what string, got any, err error, want any, wantErr error) {
		if err != wantErr || err == nil && got != want {
			t.Fatalf("%s of %q before %q: %v, %v, carefully %v, %v", what, text, behind, got, err, want, wantErr)
		}
	}
	for k := Int8; k <= Uint64; k++ {
		got, err := ParseInt(padded, k)
		want, wantErr := carefulInt(exact, k)
		same(k.String(), got, err, want, wantErr)
	}
	for _, p := range [][2]int{{4, 2}, {12, 2}, {18, 0}, {18, 18}, {9, 4}, {1, 1}} {
		got, err := ParseNarrow(padded, p[0], p[1])
		want, wantErr := carefulNarrow(exact, p[0], p[1])
		same("narrow decimal", got, err, want, wantErr)
	}
	for _, p := range [][2]int{{19, 0}, {38, 2}, {20, 18}, {38, 30}, {38, 20}, {4, 2}} {
		got, err := ParseDecimal(padded, p[0], p[1])
		want, wantErr := carefulDecimal(exact, p[0], p[1])
		same("decimal", got, err, want, wantErr)
	}
	float, err := ParseFloat64(padded)
	wantFloat, wantErr := carefulFloat64(exact)
	same("float64", math.Float64bits(float), err, math.Float64bits(wantFloat), wantErr)
	day, err := ParseDate(padded)
	wantDay, wantErr := carefulDate(exact)
	same("date", day, err, wantDay, wantErr)
	stamp, err := ParseTimestamp(padded)
	wantStamp, wantErr := carefulTimestamp(exact)
	same("timestamp", stamp, err, wantStamp, wantErr)
	stamp, err = ParseTimestampTZ(padded)
	wantStamp, wantErr = carefulTimestampTZ(exact)
	same("timestamptz", stamp, err, wantStamp, wantErr)
}

func FuzzQuickAgreesWithCareful(f *testing.F) {
	for _, text := range []string{"", "-", "-0", "007", "12345678", "123456789012345678", "9223372036854775807", "-9223372036854775808", "0.05", "-.5", "5.",
		"1.50", "1234567890123456.789", "0.1234567890123456789", "9007199254740993", "9007199254740993.0", "1e5", "2024-02-29", "2023-02-29", "0000-01-01", "9999-12-31",
		"2026-11-30 23:59:59.123456", "2026-11-30T23:59:60", "2026-11-30 23:59:59.1234567", "2026-11-30 01:02:03.Z", "2026-11-30 01:02:03.5Z", "\xff\xff"} {
		f.Add(text, ",12")
		f.Add(text, "5\"\n")
	}
	f.Fuzz(func(t *testing.T, text, behind string) { checkQuick(t, text, behind) })
}

func TestQuickAgreesWithCareful(t *testing.T) {
	text := rapid.OneOf(
		rapid.StringMatching(`[-+]?[0-9]{0,20}`),
		rapid.StringMatching(`-?[0-9]{1,17}\.[0-9]{0,19}`),
		rapid.StringMatching(`-?[0-9]{1,4}\.[0-9]{11,16}`),
		rapid.StringMatching(`[0-9]{4}-[01][0-9]-[0-3][0-9]`),
		rapid.StringMatching(`[0-2][0-9]{3}-[01][0-9]-[0-2][0-9][ T][0-2][0-9]:[0-6][0-9]:[0-6][0-9](\.[0-9]{0,7})?Z?`),
		rapid.StringMatching(`[-0-9:. TZe/]{0,27}`),
	)
	rapid.Check(t, func(t *rapid.T) {
		checkQuick(t, text.Draw(t, "text"), rapid.StringMatching(`[0-9.,"\n]{0,8}`).Draw(t, "behind"))
	})
}

// Every day of the calendar, and the days around each month that it lacks.
func TestQuickDateKnowsEveryDay(t *testing.T) {
	text := make([]byte, 0, 32)
	for year := 0; year < 10000; year++ {
		for month := range 14 {
			for _, day := range []int{0, 1, 28, 29, 30, 31, 32} {
				text = fmt.Appendf(text[:0], "%04d-%02d-%02d", year, month, day)
				got, err := ParseDate(text)
				if want, wantErr := carefulDate(text); got != want || err != wantErr {
					t.Fatalf("%s: %d, %v, carefully %d, %v", text, got, err, want, wantErr)
				}
			}
		}
	}
}
