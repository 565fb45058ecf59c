//go:build linux

package compat

import (
	"fmt"
	"strings"
	"testing"
)

// notesPerFile gives pages that are large enough for the Zstandard encoder of writer revision 3.
const notesPerFile = 600

// notes returns a CSV file with distinct values that repeat most of their text.
func notes() string {
	var text strings.Builder
	text.WriteString("id,note\n")
	for id := range checkpoints * notesPerFile {
		fmt.Fprintf(&text, "%d,%d parcels of order %d have left the warehouse for the customer\n", id, id%7, id)
	}
	return text.String()
}

// resume rejects a rebuilt file unless it has the bytes that the release staged.
func TestLargePagesAreRebuilt(t *testing.T) {
	eachRelease(t, third, func(t *testing.T, release string) {
		w := restore(t, release, "parquet-half-published")
		staged := map[string]bool{}
		for _, name := range w.glob("out/.clinkctl/*/sub*") {
			staged[w.read(name)] = true
		}
		for _, data := range w.contents("out/sub") {
			staged[data] = true
		}
		w.remove("out/.clinkctl/*/sub*")
		w.ok("resume --rebuild")
		for name, data := range w.contents("out/sub") {
			if !staged[data] {
				t.Errorf("%s differs from the file that the release staged", name)
			}
		}
		w.ok("run --from out/*.parquet --to rows.csv --name read-back")
		if w.read("rows.csv") != notes() {
			t.Error("the exported rows differ from the source")
		}
	})
}
