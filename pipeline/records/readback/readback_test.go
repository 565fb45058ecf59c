package readback

import (
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/format/csv"
)

// Earlier releases did not quote \. and their exports must still match their sources.
func TestEndMarkerReadsAlikeWithAndWithoutQuotes(t *testing.T) {
	as, err := csv.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"v\n\\.\na\n", "v\n\"\\.\"\na\n"} {
		var rows []string
		f := File{Reader: strings.NewReader(text), Size: int64(len(text)), Format: as, Row: func(row []byte) { rows = append(rows, string(row)) }}
		if _, err := f.Read(t.Context()); err != nil || !slices.Equal(rows, []string{"\"\\.\"\n", "a\n"}) {
			t.Errorf("%q: got %q, %v", text, rows, err)
		}
	}
}
