package task

import (
	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/table/scope"
)

// checkScope fails the rows outside replace_where, since no later replace would remove them.
func (d *Decoder) checkScope(b *columnar.Batch) {
	for i := range d.scope {
		c := &d.scope[i]
		v := &b.Columns[c.Index]
		next := 0 // the index of the next value in v, which stores none for a NULL
		for row, valid := range v.Valid {
			value := next
			next += int(valid)
			if !d.rows[row].kept() {
				continue
			}
			if valid == 1 && c.Matches(b, value) {
				continue
			}

			e := &format.DataError{Offset: format.Unplaced, Column: c.Column,
				Advice: advice.Plain("correct the row or the condition, or leave such rows out with --where")}
			e.Reason = advice.Textf("is outside %s (%s)", advice.Key("replace_where"), scope.Scope{c.Condition}.String())
			switch {
			case valid == 0:
				e.Reason = advice.Textf("NULL %s", e.Reason)
			case c.Type.Kind.Spans():
				e.Value = string(b.Bytes(v.Str[value]))
				if e.Value == "" {
					e.Reason = advice.Textf("an empty value %s", e.Reason)
				}
			default:
				text, _ := v.Append(nil, c.Type, value) // a value without text is not shown
				e.Value = string(text)
			}
			d.rows[row].err = e
		}
	}
}
