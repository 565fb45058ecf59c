package task

import (
	"bytes"
	"errors"
	"slices"
	"strconv"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
)

// checkNumbers checks the text columns that a server will parse as numbers (the plan's
// Resolved.Numeric). An empty string becomes NULL. Any other text that is not a number makes its row
// bad, whereas the server would fail the whole load.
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
				r.flaw = &format.DataError{Offset: format.Unplaced, Column: c.Name, Value: string(b.Bytes(span)), Reason: advice.Plain("is not a number")}
			}
		}

		// Another batch may share the slice of columns.
		b.Columns = slices.Clone(b.Columns)
		b.Columns[i] = checked
	}
}

// isNumber reports whether text is a number, of any magnitude. It excludes the hexadecimal notation
// and the underscores that Go's parser knows.
func isNumber(text []byte) bool {
	_, err := strconv.ParseFloat(string(bytes.TrimSpace(text)), 64)
	return (err == nil || errors.Is(err, strconv.ErrRange)) && !bytes.ContainsAny(text, "xX_")
}
