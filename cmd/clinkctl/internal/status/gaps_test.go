package status

import (
	"fmt"
	"strings"
	"testing"
)

func TestGaps(t *testing.T) {
	for keys, want := range map[string]string{
		"2026-11-30T22 2026-12-01T02 2026-11-30T22": "[gap: j 2026-11-30T23..2026-12-01T01 (3 keys)]",
		"2027-02 2026-11 2027-01":                   "[gap: j 2026-12 (1 key)]",
		"2026-11-01-eu 2026-11-02-us 2026-11-03-eu": "[gap: j 2026-11-02-eu (1 key)]",
		"2026-11-01 !2026-11-02 2026-11-02 a 7":     "[]",
		"20261101 !20261103":                        "[gap: j 20261102..20261103 (2 keys)]",
	} {
		var entries []HistoryEntry
		for key := range strings.FieldsSeq(keys) {
			x := HistoryEntry{Job: "j", Key: key, Outcome: "done"}
			if key, failed := strings.CutPrefix(key, "!"); failed {
				x.Key, x.Outcome = key, stateFailed
			}
			entries = append(entries, x)
		}
		if got := fmt.Sprint(gapsOf(entries, "")); got != want {
			t.Errorf("%s: got %s, want %s", keys, got, want)
		}
	}
}
