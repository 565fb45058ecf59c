package ndjson

import (
	"fmt"
	"slices"
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
)

// inferredOf returns the type that inference gives the column v of some lines. It is not ok if they are invalid.
func inferredOf(lines string, steady bool) (t columnar.Type, ok bool) {
	sampler := made().NewSampler()
	if sampler.Sample([]byte(lines), 0) != nil {
		return t, false
	}
	return format.Room(sampler.Columns()[0].Type, steady), true
}

// isAccepted reports whether a strict decoder reads a line, with or without room for its fast path.
func isAccepted(t *testing.T, f Format, of columnar.Type, line string, slack int) bool {
	schema := &columnar.Schema{Columns: []columnar.Column{{Name: "v", Type: of}}, Closed: true, Strict: true}
	d, err := f.NewDecoder(format.Reading{Schema: schema})
	if err != nil {
		t.Fatal(err)
	}

	chunk := append(make([]byte, 0, len(line)+slack), line...)
	return d.Decode(chunk, 0, &columnar.Batch{}) == nil
}

func TestStrictDecoderAcceptsOnlyWhatKeepsTheTypes(t *testing.T) {
	sampled := []string{"1", "1.5", "1.50", "0.123456", "123456789012.5", "99999999999999999999", "1e2", "0.30000000000000004", "true",
		`"x"`, `"2026-11-30"`, `"01:02:03"`, `"2026-11-30 01:02:03"`, `"2026-11-30T01:02:03Z"`, `{"a":1}`}
	later := slices.Concat(sampled, plainTexts, []string{"1.50000", "99999999999.5", "100000000000.5", "999999.123456789", "1000000.123456789",
		"0.12345678901234567", "0.12345678901234568", "100", `"1042-1-3"`, `"2026/1/5"`, `"1:02"`, `"2026-11-30T01:02:03.5+05:30"`,
		`"2026-11-30T01:02:03z"`, `"2026-11-30 01:02:03+01:02:03"`, `{"a":1,"b":null}`, `{"a":1,"a":"x"}`})
	f := with(t, "duplicates=first")

	for _, shape := range []string{"%s", "[%s]", `{"k":%s}`, `[{"k":[%s]}]`} {
		lineOf := func(value string) string { return `{"v":` + fmt.Sprintf(shape, value) + "}\n" }
		for _, steady := range []bool{false, true} {
			for _, first := range sampled {
				want, _ := inferredOf(lineOf(first), steady)
				if !isAccepted(t, f, want, lineOf(first), format.Slack) {
					t.Errorf("%s does not confirm its own type %s", lineOf(first), want)
				}

				for _, second := range later {
					accepted := isAccepted(t, f, want, lineOf(second), format.Slack)
					if accepted != isAccepted(t, f, want, lineOf(second), 0) {
						t.Errorf("%s as %s: the fast path decides otherwise", lineOf(second), want)
					}

					got, ok := inferredOf(lineOf(first)+lineOf(second), steady)
					if accepted && (!ok || !got.Equal(want)) {
						t.Errorf("%s is accepted as %s, but inference chooses %s", lineOf(second), want, got)
					}
				}
			}
		}
	}
}
