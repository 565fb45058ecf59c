package outline

import "testing"

func TestOnlyTheHistorysTablesAreDropped(t *testing.T) {
	const before = `{"name":"\"history\":{\\","source":{"tables":["a"]},"tables":[{"log":{"a":1}}],"history":{"index":1,`
	const after = `,"recopied":["t"],"range":{"tables":[1]}},"resolved":{"log":{"b":2}}}`

	got := withoutTables([]byte(before + `"log":{"tables":{"}\"":[{}]}},"tables":[{"table":"]"}]` + after))
	if want := before + `"log":{},"tables":[]` + after; string(got) != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
