package jsontext

import (
	"bytes"
	"unicode/utf8"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
)

// value appends the value at the spot, which is nested so deep, to the vector of its column. An error has the column's name.
func (d *Decoder) value(m *member, v *columnar.Vector, depth int) fault {
	column := m.column
	from := d.At
	var err fault
	switch kind := d.Kind(); {
	case column.Unused:
		if err = d.skip(depth); err == nil {
			v.Null()
		}
	case kind == Null:
		if err = d.literal("null"); err != nil {
			break
		}
		if column.Required {
			return refuse(from, column, nil, "is null, but the column is required", advice.Plain("fix the source, or make the column optional"))
		}
		v.Null()
		return nil
	case column.Type.Kind == columnar.JSON:
		err = d.json(v, depth)
	case kind != String && isFloat(column.Type.Kind) && d.nonFiniteWord():
		return d.parse(from, column, v, d.B[from:d.At])
	case kind != String && isFloat(column.Type.Spells) && d.nonFiniteWord():
		v.AddSpan(span(from, d.At-from))
		return nil
	case kind == String && column.Notation != nil:
		return d.inColumn(d.stringValue(column, v), column, false)
	case kind == Number && column.Notation != nil && column.Notation.Format == spelling.Epoch:
		var number []byte
		if number, err = d.number(); err == nil {
			return d.notated(from, column, v, number)
		}
	case column.Type.Kind == columnar.Bool && (kind == String || kind == Number) && !d.inferred(column) && d.spelledBool(column, v):
		return nil
	case kind == 0:
		_, err = d.number() // whose fault says what is wrong
	case d.inferred(column) && kind == String && takes(column.Type.Kind, Number):
		err := d.wrongKind(column, kind, depth)
		err.Reason = advice.Textf("is a string, but %s was inferred from numbers", column.Type.String())
		return format.LosesSpelling(err)
	case kind == Object && column.Type.Map:
		err = d.mapObject(&m.fields.members[0], column.Type, v, depth)
	case !takes(column.Type.Kind, kind):
		if !column.Lenient || column.Type.Kind != columnar.String {
			return d.wrongKind(column, kind, depth)
		}
		err = d.json(v, depth)
	case kind == Array:
		err = d.list(&m.fields.members[0], v, depth)
	case kind == Object:
		err = d.object(&m.fields, v, depth)
	case kind == String:
		return d.inColumn(d.stringValue(column, v), column, false)
	case kind == Bool:
		word := "true"
		if d.B[d.At] == 'f' {
			word = "false"
		}
		if err = d.literal(word); err == nil {
			v.Bool, v.Valid = append(v.Bool, word == "true"), append(v.Valid, 1)
		}
	default:
		var number []byte
		if number, err = d.number(); err == nil {
			return d.parse(from, column, v, number)
		}
	}
	return d.inColumn(err, column, column.Type.Kind.Nested())
}

func isFloat(k columnar.Kind) bool { return k == columnar.Float32 || k == columnar.Float64 }

func (d *Decoder) inferred(c *columnar.Column) bool {
	return d.policy.Closed && !c.Declared || c.Inferred
}

func (d *Decoder) isTopLevel(c *columnar.Column) bool {
	i, ok := d.root.index[c.Name]
	return ok && d.root.members[i].column == c
}

// spelledBool appends a number or string that spells a boolean, such as 1 or "yes". Otherwise it
// consumes nothing.
func (d *Decoder) spelledBool(column *columnar.Column, v *columnar.Vector) bool {
	from := d.At
	if d.Scanner.Value(1) == nil && spelling.Parse(v, column.Type, bytes.Trim(d.B[from:d.At], `"`)) == nil {
		return true
	}
	d.At = from
	return false
}

// inColumn puts a column's name to an error, before the path of the field in it.
func (d *Decoder) inColumn(err fault, column *columnar.Column, nested bool) fault {
	if err != nil && (nested || err.Column == "") {
		err.Column = join(column.Name, err.Column)
	}
	if err != nil && err == d.overflow && d.isTopLevel(column) {
		d.adviseOnOverflow(column)
	}
	return err
}

// object appends the object at the spot as a struct.
func (d *Decoder) object(fields *members, v *columnar.Vector, depth int) fault {
	err := d.members(fields, v.Kids, depth)
	if err == nil {
		v.AddStruct()
	}
	return err
}

// list appends the array at the spot.
func (d *Decoder) list(element *member, v *columnar.Vector, depth int) fault {
	elements := &v.Kids[0]
	before := elements.Rows()
	empty, err := d.open(depth, ']')
	for more := !empty; more && err == nil; {
		if !d.hasRoomFor(element) {
			err = d.tooManyElements()
			break
		}
		if err = d.element(element, elements, depth); err != nil {
			break
		}

		if d.B[d.At] == ',' {
			d.At++
			d.Space()
		} else {
			more, err = d.more(']')
		}
	}
	if err != nil {
		elements.Pop(element.column.Type, elements.Rows()-before)
		return err
	}
	v.AddList(elements.Rows() - before)
	return nil
}

// mapObject appends an object's members as the entries of a map. entry has its key and value.
func (d *Decoder) mapObject(entry *member, t columnar.Type, v *columnar.Vector, depth int) fault {
	entries := &v.Kids[0]
	before := entries.Rows()
	empty, err := d.open(depth, '}')
	for more := !empty; more && err == nil; {
		if !d.hasRoomFor(entry) {
			err = d.tooManyElements()
		} else if err = d.mapEntry(entry.fields.members, entries, depth); err == nil {
			more, err = d.more('}')
		}
	}
	if err != nil {
		entries.Pop(t.Fields[0].Type, entries.Rows()-before)
		return err
	}
	v.AddList(entries.Rows() - before)
	return nil
}

// mapEntry appends one member, or nothing if it fails.
func (d *Decoder) mapEntry(entry []member, entries *columnar.Vector, depth int) fault {
	keyAt := d.At
	if _, err := d.key(); err != nil {
		return err
	}
	valueAt := d.At
	d.At = keyAt
	err := d.value(&entry[0], &entries.Kids[0], depth+1)
	if d.At = valueAt; err == nil {
		err = d.value(&entry[1], &entries.Kids[1], depth+1)
	}
	if err == nil {
		entries.AddStruct()
	}
	for i := range entry {
		entries.Kids[i].Pop(entry[i].column.Type, entries.Kids[i].Rows()-entries.Rows())
	}
	return err
}

// json keeps a value's text.
func (d *Decoder) json(v *columnar.Vector, depth int) fault {
	from := d.At
	if err := d.Scanner.Value(depth); err != nil {
		return err
	}
	raw := d.B[from:d.At]
	if d.policy.Surrogates == TextReplace {
		for rest := raw; ; {
			half := firstHalf(rest)
			if half < 0 {
				break
			}
			rest = rest[half+copy(rest[half:], `\ufffd`):]
		}
	}
	if utf8.Valid(raw) {
		v.AddSpan(span(from, len(raw)))
		return nil
	}
	if d.policy.InvalidUTF8 != TextReplace {
		return d.notUTF8(from, raw)
	}
	d.scratch = appendValid(d.scratch[:0], raw)
	v.AddSpan(d.behind(d.scratch))
	return nil
}

func span(from, n int) columnar.Span { return columnar.Span{Off: uint32(from), Len: uint32(n)} }

// behind appends a text to the batch's Data.
func (d *Decoder) behind(text []byte) columnar.Span {
	from, n := len(d.out.Data), len(d.B)
	d.out.Data = append(d.out.Data, text...)
	d.B = d.out.Data[:n]
	return span(from, len(text))
}

// stringValue appends the string at the spot.
func (d *Decoder) stringValue(column *columnar.Column, v *columnar.Vector) fault {
	t, err := d.text()
	if err != nil {
		return err
	}
	raw := d.B[t.from:t.to]
	if err := d.checkText(t, raw); err != nil {
		return err
	}
	value := raw
	if t.escaped {
		value, _ = appendUnescaped(raw[:0], raw)
	}
	at := span(t.from, len(value))
	if !t.ascii && d.policy.InvalidUTF8 == TextReplace && !utf8.Valid(value) {
		d.scratch = appendValid(d.scratch[:0], value)
		at = d.behind(d.scratch)
		value = d.out.Bytes(at)
	}
	if column.Notation != nil {
		return d.notated(t.from, column, v, value)
	}
	switch column.Type.Kind {
	case columnar.String:
		v.AddSpan(at)
		return nil
	case columnar.Binary:
		return d.binary(t.from, column, v, value)
	case columnar.Float32, columnar.Float64:
		return d.nonFinite(t.from, column, v, value)
	}
	return d.parse(t.from, column, v, value)
}

// notated parses a value in the notation of its column.
func (d *Decoder) notated(at int, column *columnar.Column, v *columnar.Vector, value []byte) fault {
	canonical, err := spelling.Apply(nil, column.Notation, column.Type.Kind, value, ".")
	if err != nil {
		return refuse(at, column, value, err.Error(), advice.Plain("fix the source, or change the column's options"))
	}
	return d.parse(at, column, v, canonical)
}

func (d *Decoder) binary(at int, column *columnar.Column, v *columnar.Vector, value []byte) fault {
	d.scratch = append(d.scratch[:0], value...)
	data, err := d.policy.Binary.Decode(value)
	if err != nil {
		other := "binary: hex"
		if d.policy.Binary == format.Hex {
			other = "binary: base64"
		}
		return refuse(at, column, d.scratch, err.Error(), d.policy.advise(advice.Plain("fix the source"), "change the encoding", other))
	}
	v.AddSpan(span(at, len(data)))
	return nil
}

// nonFinite appends a float that a string names.
func (d *Decoder) nonFinite(at int, column *columnar.Column, v *columnar.Vector, value []byte) fault {
	if f, err := columnar.ParseFloat64(value); err != nil || format.IsFinite(f) {
		return refuse(at, column, value, "is a string, but the only strings that "+column.Type.String()+" accepts are NaN, Infinity and -Infinity",
			advice.Plain("remove the quotes, or declare the column as decimal, which accepts strings").Declaring("decimal"))
	}
	return d.parse(at, column, v, value)
}

var adviceOtherType = advice.Plain("fix the source, or declare another type (json accepts any value)").Declaring("json")

func (d *Decoder) parse(at int, column *columnar.Column, v *columnar.Vector, value []byte) fault {
	if err := spelling.ParseColumn(v, column, value); err != nil {
		reason := err.Error()
		if len(value) == 0 {
			reason = "an empty string " + reason
		}
		fix := format.AdviseType(column.Type, value, adviceOtherType)
		if d.inferred(column) && d.isTopLevel(column) {
			fix = format.AdviseSampled(column, value, fix)
		}
		return refuse(at, column, value, reason, fix)
	}
	if !d.inferred(column) {
		return nil
	}

	if !format.Keeps(column.Type, value) {
		return format.LosesSpelling(refuse(at, column, value, string(format.RefuseKept(column.Type)), advice.Text{}))
	}
	if d.policy.Strict && !format.Confirms(column.Type, value) {
		return refuse(at, column, value, "may need another type than "+column.Type.String(), advice.Text{})
	}
	return nil
}

// takes tells whether columns of a type take values of a kind of JSON, in which they may still refuse some.
func takes(t columnar.Kind, kind Kind) bool {
	switch t {
	case columnar.Bool:
		return kind == Bool
	case columnar.Int8, columnar.Int16, columnar.Int32, columnar.Uint8, columnar.Uint16, columnar.Uint32:
		return kind == Number
	case columnar.Int64, columnar.Uint64, columnar.Decimal, columnar.Float32, columnar.Float64:
		return kind == Number || kind == String
	case columnar.List:
		return kind == Array
	case columnar.Struct:
		return kind == Object
	case columnar.JSON:
		return true
	}
	return kind == String
}

// kindNames says what a column's values must be.
func kindNames(t columnar.Kind) string {
	switch t {
	case columnar.Bool:
		return "true or false"
	case columnar.Int64, columnar.Uint64, columnar.Decimal:
		return "a number or a string of digits"
	case columnar.Float32, columnar.Float64:
		return "a number"
	case columnar.List:
		return "an array"
	case columnar.Struct:
		return "an object"
	}
	if takes(t, Number) {
		return "a number"
	}
	return "a string"
}

// wrongKind makes the error of a value that is JSON, and not of a kind that the column takes.
func (d *Decoder) wrongKind(column *columnar.Column, kind Kind, depth int) fault {
	from := d.At
	if err := d.Scanner.Value(depth); err != nil {
		return d.inColumn(err, column, false)
	}
	fix := adviceOtherType
	switch kind {
	case Number:
		fix = advice.Plain("declare a numeric type such as int64 or decimal(18,2), or json, which accepts any value").Declaring("json")
	case Array, Object:
		fix = advice.Textf("%s, list or struct", advice.DeclareAs("json"))
	}
	return refuse(from, column, d.B[from:d.At], "does not match type "+column.Type.String()+": expected "+kindNames(column.Type.Kind), fix)
}
