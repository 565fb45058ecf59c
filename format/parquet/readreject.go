package parquet

import (
	"cmp"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/jsontext"
	"github.com/clinkctl/clinkctl/internal/message/advice"
)

// refusedRow is a row with values that are refused, of which the first one is told.
type refusedRow struct {
	err   *format.DataError
	texts map[int]string // of values that no type holds, by their columns
}

// refuse notes that a row, from 0 of the batch, has a value that is refused.
func (r *tableReader) refuse(row int, column, value string, reason columnar.Refusal, fix advice.Text) *refusedRow {
	if r.refused == nil {
		r.refused = map[int]*refusedRow{}
	}
	x := r.refused[row]
	if x == nil {
		x = &refusedRow{err: &format.DataError{Offset: format.Unplaced, Row: r.row + int64(row) + 1, Column: column, Value: value,
			Reason: advice.Plain(string(reason))}}
		x.err.Advice = fix
		r.refused[row] = x
	}
	return x
}

// refuseText notes that a row has a value in the c-th column that no type holds.
func (r *tableReader) refuseText(row, c int, column string, value refusal) {
	x := r.refuse(row, column, value.text, value.reason, value.advice)
	if x.texts == nil {
		x.texts = map[int]string{}
	}
	if _, ok := x.texts[c]; !ok {
		x.texts[c] = value.text
	}
}

// takeOut hands the refused rows over, or gives the error of the first one.
func (r *tableReader) takeOut(out *columnar.Batch) error {
	if len(r.refused) == 0 {
		return nil
	}
	r.rows = r.rows[:0]
	for row := range r.refused {
		r.rows = append(r.rows, row)
	}
	slices.SortFunc(r.rows, cmp.Compare)
	if r.reject == nil && r.flawed == nil {
		return r.refused[r.rows[0]].err
	}
	texts := r.newRowTexts(out)
	for _, row := range r.rows {
		raw, err := texts.row(row, r.refused[row].texts)
		if err != nil {
			return err
		}
		if x := (format.Rejected{Err: r.refused[row].err, Record: row, Raw: raw}); r.flawed != nil {
			r.flawed(x)
		} else if err := r.reject(x); err != nil {
			return rejection{err}
		}
	}
	if r.flawed == nil {
		out.Drop(r.columns, r.rows)
	}
	return nil
}

// rowTexts makes JSON of rows as the file has them, in order. Rows of a table have no text of their own.
type rowTexts struct {
	columns []columnar.Column
	batch   *columnar.Batch
	cursors []columnar.Cursor
	encoder jsontext.Encoder
	at      int // the row that the cursors stand before
}

func (r *tableReader) newRowTexts(b *columnar.Batch) *rowTexts {
	t := &rowTexts{columns: r.columns, batch: b, cursors: make([]columnar.Cursor, len(r.columns)), encoder: jsontext.Encoder{NonFinite: format.NonFiniteString}}
	for c, s := range r.sources {
		if s.native < 0 || s.caster.Copies() {
			t.cursors[c].Reset(&b.Columns[c], r.columns[c].Type)
		} else {
			t.cursors[c].Reset(&r.native.Columns[s.native], s.node.typ)
		}
	}
	return t
}

// row gives the columns of a row as an object, some of them as texts.
func (t *rowTexts) row(row int, texts map[int]string) (raw []byte, err error) {
	raw = append(raw, '{')
	for c := range t.columns {
		for range row - t.at {
			t.cursors[c].Skip()
		}
		if c > 0 {
			raw = append(raw, ',')
		}
		raw = append(jsontext.AppendString(raw, t.columns[c].Name), ':')
		if text, ok := texts[c]; ok {
			raw = jsontext.AppendString(raw, text)
			t.cursors[c].Skip()
		} else if raw, err = t.encoder.Append(raw, t.batch, &t.cursors[c]); err != nil {
			return nil, jsontext.Within(err, t.columns[c].Name)
		}
	}
	t.at = row + 1
	return append(raw, '}'), nil
}
