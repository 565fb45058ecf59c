package changerows

import "testing"

func TestStoredShapesAreReadWithAndWithoutPrefixes(t *testing.T) {
	table := &Captured{}
	shape := table.Needs.Shape()

	for _, prefix := range []string{"", "unfinished ", "migrating ", "unfinished migrating "} {
		if !table.HadShape(prefix + shape) {
			t.Errorf("the table's own shape does not match after %q", prefix)
		}
		if table.HadShape(prefix + "another") {
			t.Errorf("another shape matches after %q", prefix)
		}
	}
}
