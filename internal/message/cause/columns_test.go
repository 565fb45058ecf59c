package cause

import "testing"

func TestOfColumnsStaysRecognizable(t *testing.T) {
	reason := "table t: " + OfColumns("price (net): EUR", "b", "c", "d", "e", "f")
	if want := "table t: " + Columns + " (price [net]:EUR, b, c, d, e and 1 more)"; reason != want {
		t.Errorf("got %q, want %q", reason, want)
	}
	if Of(string(reason)) != Columns || reason.General() != Columns {
		t.Errorf("%q is taken for %q and %q", reason, Of(string(reason)), reason.General())
	}
}
