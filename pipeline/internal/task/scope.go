package task

import (
	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/scope"
)

// outsideScope returns an unplaced error for each condition that a row does not meet. No later replace
// of the scope would remove such a row.
func outsideScope(conditions []scope.Bound, b *columnar.Batch) (bad []*format.DataError) {
	for i := 0; i < len(conditions) && b.Rows > 0; i++ {
		c, next := &conditions[i], 0
		v := &b.Columns[c.Index]
		for row, valid := range v.Valid {
			value := next
			if next += int(valid); valid == 1 && c.Matches(b, value) {
				continue
			}
			e := &format.DataError{Offset: format.Unplaced, Row: int64(row) + 1, Column: c.Column,
				Reason: "is outside replace_where (" + scope.Scope{c.Condition}.String() + ")",
				Advice: "correct the row or the condition, or leave such rows out with --where"}
			switch {
			case valid == 0:
				e.Reason = "NULL " + e.Reason
			case c.Type.Kind.Spans():
				if e.Value = string(b.Bytes(v.Str[value])); e.Value == "" {
					e.Reason = "an empty value " + e.Reason
				}
			default:
				text, _ := v.Append(nil, c.Type, value) // a value without text is not shown
				e.Value = string(text)
			}
			bad = append(bad, e)
		}
	}
	return bad
}
