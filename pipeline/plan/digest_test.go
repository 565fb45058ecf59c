package plan

import (
	"slices"
	"testing"
)

func TestDifferencesOmitSettingsThatTheDigestIgnores(t *testing.T) {
	then := Plan{Where: "a > 1"}
	now := Plan{Where: "a > 2"}
	want := now.Differences(then)
	now.FailIncomplete = true
	now.AcceptsEmpty = true
	now.YieldAfter = 1
	if got := now.Differences(then); len(want) != 1 || !slices.Equal(got, want) {
		t.Errorf("got %q, want only the filter: %q", got, want)
	}
}
