package csv

import (
	"bytes"
	"slices"
	"unicode/utf8"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/inference"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
)

// value appends a field to its column.
func (d *decoder) value(f field, c int, out *columnar.Batch) *format.DataError {
	column, v := &d.columns[c], &out.Columns[c]
	text := out.Data[f.from:f.to]
	if !f.quoted && d.isNull(text) || f.quoted && len(text) == 0 && !hasEmptyValue(column.Type.Kind) {
		if column.Required {
			return refuse(f.from, column, text, "is NULL, but the column is required", advice.Plain(adviceRequired))
		}
		v.Null()
		return nil
	}
	if d.isInvalidCell(text) {
		return d.refuseCell(f, column, text)
	}
	kind := column.Type.Kind
	if kind == columnar.String {
		return d.string(f, column, v, out)
	}
	text = d.text(out.Data, f)
	d.shown = append(d.shown[:0], text[:min(len(text), 200)]...) // before it is changed in place
	switch {
	case kind == columnar.JSON && column.Lenient && string(bytes.TrimSpace(text)) == "null":
		v.AddSpan(columnar.Span{Off: uint32(f.from), Len: uint32(len(text))})
		return nil
	case kind.Nested() || kind == columnar.JSON:
		return d.nested(f, text, c, out)
	case kind == columnar.Binary:
		bytes, err := d.decodeBinary(text)
		if err != nil {
			return d.refuseValue(f, column, d.shown, err)
		}
		v.AddSpan(columnar.Span{Off: uint32(f.from), Len: uint32(len(bytes))})
		return nil
	case column.Notation != nil:
		var err error
		if text, err = spelling.Apply(nil, column.Notation, kind, text, d.decimalSeparator()); err != nil {
			return refuse(f.from, column, d.shown, err.Error(), advice.Plain("fix the source, or change the column's options"))
		}
	case d.cells:
		text = dateAs(kind, text)
	case d.comma && spelling.IsNumber(kind):
		if i := bytes.IndexByte(text, '.'); i >= 0 {
			fix := advice.Textf(`if it groups digits, declare the column as "%s thousands=."; otherwise %s`, column.Type, set(`decimal: "."`)).
				Declaring(column.Type.String() + " thousands=.")
			return refuse(f.from, column, text, "has a point, but the decimal separator is a comma", fix)
		}
		if i := bytes.IndexByte(text, ','); i >= 0 {
			text[i] = '.'
		}
	}
	if err := spelling.ParseColumn(v, column, text); err != nil {
		return d.refuseValue(f, column, d.shown, err)
	}
	if d.isInferred(column) && !format.Keeps(column.Type, text) {
		return format.LosesSpelling(refuse(f.from, column, d.shown, string(format.RefuseKept(column.Type)), advice.Text{}))
	}
	return nil
}

func (d *dialect) decimalSeparator() string {
	if d.comma {
		return ","
	}
	return "."
}

func (d *decoder) isInferred(c *columnar.Column) bool { return d.inferred && !c.Declared || c.Inferred }

// hasEmptyValue reports whether "" is a value of the kind. For other kinds it is NULL.
func hasEmptyValue(k columnar.Kind) bool { return k == columnar.String || k == columnar.Binary }

// adviceRequired is for what is not there, and is to be.
const adviceRequired = "fix the source, or make the column optional"

// string appends a text.
func (d *decoder) string(f field, column *columnar.Column, v *columnar.Vector, out *columnar.Batch) *format.DataError {
	text := out.Data[f.from:f.to]
	if !d.nul {
		if i := bytes.IndexByte(text, 0); i >= 0 {
			return refuse(f.from+i, column, text, "has a NUL byte", orSet("check whether the file is UTF-16, binary or corrupt", "nul: keep"))
		}
	}
	if d.dump != "" && f.escaped { // an escape can stand for any byte
		text = d.unescapeDump(text)
		f.to, f.escaped = f.from+len(text), false
	}
	valid := utf8.Valid(text)
	if !valid && !d.replaceBad && d.dump == mysqlDump {
		return refuse(f.from+format.NotUTF8(text), column, text, "is not valid UTF-8",
			advice.Plain("if the column is binary, use "+format.TypeFlag(column.Name, columnar.Type{Kind: columnar.Binary})+"; otherwise run the client with --default-character-set=utf8mb4"))
	}
	if !valid && !d.replaceBad {
		return refuse(f.from+format.NotUTF8(text), column, text, "is not valid UTF-8", orSet(textinput.AdviceEncoding.String(), "invalid_utf8: replace"))
	}
	text = d.text(out.Data, f)
	if valid {
		v.AddSpan(columnar.Span{Off: uint32(f.from), Len: uint32(len(text))})
		return nil
	}
	good := format.ReplaceNotUTF8(string(text)) // longer, so that it has no place in the field
	v.AddSpan(columnar.Span{Off: uint32(len(out.Data)), Len: uint32(len(good))})
	out.Data = append(out.Data, good...)
	return nil
}

// nested appends the value that is a field's JSON text.
func (d *decoder) nested(f field, text []byte, c int, out *columnar.Batch) *format.DataError {
	rows := out.Columns[c].Rows()
	err := d.json.Value(out, c, f.from, f.from+len(text))
	if err == nil && d.columns[c].Required && out.Columns[c].Rows() > rows && out.Columns[c].Valid[rows] == 0 {
		err = &format.DataError{Offset: int64(f.from), Reason: advice.Plain("is null, but the column is required"), Advice: advice.Plain(adviceRequired)}
	}
	if err != nil {
		if err.Column == "" {
			err.Column = d.columns[c].Name
		}
		if err.Value == "" {
			err.Value = string(d.shown)
		}
		return err
	}
	return nil
}

func (d *decoder) refuseValue(f field, column *columnar.Column, text []byte, cause error) *format.DataError {
	fix := format.AdviseType(column.Type, text, advice.Textf("fix the source, or %s", advice.DeclareAs("string")))
	if d.isInferred(column) {
		fix = format.AdviseSampled(column, text, fix)
	}
	reason := cause.Error()
	if len(text) == 0 {
		reason = "an empty field " + reason
		fix = advice.Textf("if it means NULL, %s", d.addNull(""))
	} else if !f.quoted {
		fix = advice.Textf("%s%s", fix, d.adviseValue(column.Type, text))
	}
	return refuse(f.from, column, text, reason, fix)
}

// addNull returns the setting by which one more text means NULL.
func (d *dialect) addNull(text string) advice.Setting {
	return set("null: [%s]", inference.NullMarkers(slices.Concat(d.nullOption, []string{text})...))
}

// adviseValue names the option by which a text that is refused may be a value, if one may.
func (d *decoder) adviseValue(t columnar.Type, text []byte) advice.Text {
	if string(text) == `\N` && string(d.delimiter) == "\t" && d.dump == "" {
		return advice.Textf("; %s", adviceDump)
	}
	if format.IsNullWord(text) {
		return advice.Textf("; if it means NULL, %s", d.addNull(string(text)))
	}
	if i := bytes.IndexByte(text, ','); i >= 0 && !d.comma && fraction(t.Kind) && bytes.IndexByte(text[i+1:], ',') < 0 && isNumeric(text) {
		return advice.Textf(`; if the comma is a decimal separator, %s`, set(`decimal: ","`))
	}
	return advice.Text{}
}

func refuse(at int, column *columnar.Column, value []byte, reason string, fix advice.Text) *format.DataError {
	return advise(&format.DataError{Offset: int64(at), Column: column.Name, Value: string(value), Reason: advice.Plain(reason)}, fix)
}
