package task

import (
	"bytes"
	"errors"
	"slices"
	"strconv"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
)

// checkNumbers treats the plan's Resolved.Numeric columns like parsed numbers: an empty string becomes
// NULL, and other text makes its row bad, where the server would fail the whole load.
func (d *Decoder) checkNumbers(b *columnar.Batch) {
	for i, c := range d.changes.columns {
		if c.Type.Kind != columnar.String || !slices.Contains(d.plan.Resolved.Numeric, c.Name) {
			continue
		}
		var checked columnar.Vector
		cursor := columnar.NewCursor(&b.Columns[i], c.Type)
		for _, r := range d.rows {
			at, valid := cursor.Next()
			if !valid || cursor.Vector().Str[at].Len == 0 {
				checked.Null()
				continue
			}
			span := cursor.Vector().Str[at]
			if isNumber(b.Bytes(span)) {
				checked.AddSpan(span)
				continue
			}
			checked.Null()
			if r.flaw == nil {
				r.flaw = &format.DataError{Offset: format.Unplaced, Column: c.Name, Value: string(b.Bytes(span)), Reason: "is not a number"}
			}
		}
		b.Columns = slices.Clone(b.Columns)
		b.Columns[i] = checked
	}
}

func isNumber(text []byte) bool {
	_, err := strconv.ParseFloat(string(bytes.TrimSpace(text)), 64)
	return (err == nil || errors.Is(err, strconv.ErrRange)) && !bytes.ContainsAny(text, "xX_")
}
