package jsontext

import (
	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
)

// An element of a list takes many times the memory of its text, so the size of a record does not bound
// its memory. Policy.MaxElements does.

// widthOf returns the number of values that one value of a type takes, apart from the elements of its lists.
// A struct takes room for every field, whether or not its object has the key.
func widthOf(t columnar.Type) int64 {
	width := int64(1)
	if t.Kind == columnar.Struct {
		for _, field := range t.Fields {
			width += widthOf(field.Type)
		}
	}
	return width
}

// hasRoomFor counts one more element of the current record, and reports whether that is within the limit.
func (d *Decoder) hasRoomFor(element *member) bool {
	d.elements += element.width
	return d.elements <= d.policy.MaxElements || d.policy.MaxElements == 0
}

// tooManyElements returns the error of a record that exceeds the limit.
func (d *Decoder) tooManyElements() fault {
	d.overflow = &format.DataError{Offset: int64(d.At), Reason: advice.Textf("brings the record's arrays to more than %d values", d.policy.MaxElements)}
	return d.overflow
}

// adviseOnOverflow gives that error its advice, once it has reached a column of the record itself.
func (d *Decoder) adviseOnOverflow(column *columnar.Column) {
	asText := advice.Verbatim(format.TypeFlag(column.Name, columnar.Type{Kind: columnar.JSON}))
	raise := advice.Option(d.policy.Format, "max_elements: %d", 4*d.policy.MaxElements)
	advise(d.overflow, advice.Textf("keep the column as text with %s or, given enough memory, %s", asText, raise.Set()))
}
