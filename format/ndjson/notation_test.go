package ndjson

import (
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
)

func TestFormatAppliesToTextThatLooksLikeISO(t *testing.T) {
	schema := &columnar.Schema{Columns: []columnar.Column{
		{Name: "d", Type: columnar.Type{Kind: columnar.Date}, Notation: &columnar.Notation{Format: "%Y-%d-%m"}},
		{Name: "t", Type: columnar.Type{Kind: columnar.Timestamp}, Notation: &columnar.Notation{Format: "%Y-%d-%m %H:%M:%S"}},
	}}
	d, err := made().NewDecoder(format.Reading{Schema: schema})
	if err != nil {
		t.Fatal(err)
	}

	// The spare capacity enables the fast path.
	const line = `{"d":"1970-03-01","t":"1970-03-01 00:00:00"}` + "\n"
	var b columnar.Batch
	if err := d.Decode(append(make([]byte, 0, 4096), line+line...), 0, &b); err != nil {
		t.Fatal(err)
	}

	for row := range 2 {
		if days, micros := b.Columns[0].I32[row], b.Columns[1].I64[row]; days != 2 || micros != 2*86400*1e6 {
			t.Errorf("row %d is day %d and microsecond %d, want January 3", row, days, micros)
		}
	}
}
