package task

import (
	"regexp"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/spelling"
)

var (
	respelledNumber = regexp.MustCompile(`^(\s|\+|-?0\d|-0$)`)
	plainUUID       = regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)
)

// checkExact makes a row bad if a table would change the text of one of the plan's Resolved.Exact columns.
func (d *Decoder) checkExact(b *columnar.Batch) {
	for i, c := range d.changes.columns {
		kind, checked := d.plan.Resolved.Exact[c.Name]
		if !checked || c.Type.Kind != columnar.String {
			continue
		}
		cursor := columnar.NewCursor(&b.Columns[i], c.Type)
		for _, r := range d.rows {
			at, valid := cursor.Next()
			if !valid || r.flaw != nil {
				continue
			}
			if text := b.Bytes(cursor.Vector().Str[at]); !survives(text, kind) {
				r.flaw = &format.DataError{Offset: format.Unplaced, Column: c.Name, Value: string(text),
					Reason: "is text, which the table's " + kind.String() + " column would not keep as it is",
					Advice: "alter the table or, if it should be converted, cast it in the job"}
			}
		}
	}
}

// survives reports whether a text means the same once a server has read it as a kind, or is refused.
func survives(text []byte, kind columnar.Kind) bool {
	switch {
	case spelling.IsNumber(kind):
		return !respelledNumber.Match(text)
	case kind == columnar.Bool:
		return string(text) == "true" || string(text) == "false"
	case kind == columnar.UUID:
		return plainUUID.Match(text)
	case kind.Temporal():
		_, found := spelling.Temporal(nil, text, false)
		return found == kind.Micros()
	}
	return true
}
