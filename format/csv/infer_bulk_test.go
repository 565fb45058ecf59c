package csv

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
)

func TestBulkSamplingAgreesWithSingleRecords(t *testing.T) {
	common := []string{"12", "3.50", `"4,5"`, "2024-01-02", `"a""b"`, "é", `"7"`}
	rare := []string{"", `""`, "NA", `"NA"`, "007", "123456.789", "\"x\ny\"", "\xff", "1,2", " 5", "a\tb", "\n"}
	for seed := range uint64(24) {
		random := rand.New(rand.NewPCG(seed, 0))
		f := mustNew(t, []map[string]any{nil, {"null": "NA"}, {"short_rows": "null"}}[seed%3])
		width := 1 + random.IntN(len(common))
		var records []string
		for range 6000 {
			fields := append([]string{}, common[:width]...)
			if random.IntN(1000) == 0 {
				fields[random.IntN(width)] = rare[random.IntN(len(rare))]
			}
			records = append(records, strings.Join(fields, ",")+"\r\n"[seed%2:])
		}
		sample := func(chunks ...string) (_ []columnar.Column, offset int64) {
			s, at := f.NewSampler(), 0
			if err := s.AddHead([]byte("a,b,c,d,e,f,g"[:2*width-1] + "\n")); err != nil {
				t.Fatal(err)
			}
			for _, chunk := range chunks {
				if err := s.Sample(append(make([]byte, 0, len(chunk)+format.Slack), chunk...), int64(at)); err != nil {
					offset = cmp.Or(offset, err.(*format.DataError).Offset)
				}
				at += len(chunk)
			}
			return s.Columns(), offset
		}
		want, wantError := sample(records...)
		got, gotError := sample(strings.Join(records, ""))
		for i, c := range got {
			same := c.Type.Equal(want[i].Type) && c.Sample.Warning.Repeats(want[i].Sample.Warning) && reflect.DeepEqual(c.Sample.Extent, want[i].Sample.Extent)
			if !same || gotError != wantError {
				t.Fatalf("seed %d: got %s %+v, error at %d; want %s %+v, error at %d", seed, c.Type, c.Sample, gotError, want[i].Type, want[i].Sample, wantError)
			}
		}
	}
}

func TestPlainFractionsAreKept(t *testing.T) {
	f := quickField{inferred: true, typ: columnar.Type{Kind: columnar.Decimal, Precision: 38, Scale: 12}}
	for _, number := range strings.Fields("0 00 05 0.5 00.5 .5 5. 5.0 -0 -0.0 +1.5 12e3 1.5E2 123456789e1 12345678.12345678 1234567e1") {
		text := fmt.Appendf(make([]byte, 0, 80), "%s,eeeeeeee", number)[:len(number)]
		if got, want := f.keeps(text), format.Keeps(f.typ, text); got != want {
			t.Errorf("%s: got %t, want %t", number, got, want)
		}
	}
}
