//go:build !slim

package iceberg

import (
	"bytes"
	"errors"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/table/changecolumn"
	"github.com/clinkctl/clinkctl/stage"
)

// changeColumns says where an export has its row kinds, keys and stored values.
type changeColumns struct {
	captured        bool
	partial         error // see layout
	kindAt          int   // or -1
	kindType        columnar.Type
	keyAt, valuesAt []int
	values          []columnar.Column
	keyLayout       layout // has only columns
}

func (s settings) changeColumns(schema *columnar.Schema, l *layout) *changeColumns {
	c := &changeColumns{captured: s.changes, partial: l.partial, kindAt: -1, values: l.source}
	for i, column := range schema.Columns {
		if column.Name == stage.RowKind {
			c.kindAt = i
			c.kindType = column.Type
		} else if !s.interprets(column) {
			c.valuesAt = append(c.valuesAt, i)
		}
	}

	numbers := columnar.Numbers(l.source)
	for _, name := range s.primaryKey {
		i := numbers[name]
		from, to := l.source[i], l.stored.Columns[i]
		from.Required, to.Required = false, false // a truncate has no key
		c.keyAt = append(c.keyAt, c.valuesAt[i])
		c.keyLayout.source = append(c.keyLayout.source, from)
		c.keyLayout.stored.Columns = append(c.keyLayout.stored.Columns, to)
	}
	return c
}

// changeReader takes batches of changes apart.
type changeReader struct {
	*changeColumns
	kinds         []byte // the record kind of each row of the current batch
	key           part   // casts its keys
	inPair        bool   // its last row is an update_before
	kept, dropped columnar.Batch
}

func newChangeReader(c *changeColumns) *changeReader {
	return &changeReader{changeColumns: c, key: part{layout: &c.keyLayout}}
}

// read makes b the current batch.
func (r *changeReader) read(b *columnar.Batch) error {
	r.kinds = bytes.Repeat([]byte{upsertRecord}, b.Rows)
	if r.kindAt >= 0 {
		kinds := columnar.NewCursor(&b.Columns[r.kindAt], r.kindType)
		for row := range b.Rows {
			change, bad := stage.NextChange(b, kinds)
			r.inPair = change == stage.UpdateBefore
			switch {
			case bad != nil && r.captured && bad.Value == changecolumn.Truncate:
				r.kinds[row] = truncateRecord
			case bad != nil:
				return format.AtRow(bad, row)
			case change == stage.Upsert && r.partial != nil:
				return format.AtRow(&format.DataError{Offset: format.Unplaced, Reason: advice.Plain(r.partial.Error())}, row)
			case change == stage.Upsert:
			case len(r.keyAt) == 0:
				return cause.Tag(errors.New("a mirror without a key cannot apply an update or a delete"), stage.ErrUnpublishable)
			default:
				r.kinds[row] = deleteRecord
			}
		}
	}
	return r.key.convert(columnsAt(b, r.keyAt))
}

// columnsAt returns a view of some columns of a batch.
func columnsAt(b *columnar.Batch, indexes []int) *columnar.Batch {
	view := &columnar.Batch{Rows: b.Rows, Data: b.Data}
	for _, i := range indexes {
		view.Columns = append(view.Columns, b.Columns[i])
	}
	return view
}

// upserts returns the rows and columns of the current batch that go to data files.
func (r *changeReader) upserts(b *columnar.Batch) *columnar.Batch {
	values := columnsAt(b, r.valuesAt)
	if bytes.Count(r.kinds, []byte{upsertRecord}) == b.Rows {
		return values
	}

	to := make([]int32, b.Rows)
	for row, kind := range r.kinds {
		if kind != upsertRecord {
			to[row] = 1
		}
	}
	r.kept.Reset(r.values)
	r.dropped.Reset(r.values)
	values.Deal(r.values, to, []*columnar.Batch{&r.kept, &r.dropped})
	return &r.kept
}

// atSourceRow translates an error's row number from the upserts to the current batch.
func (r *changeReader) atSourceRow(err error) error {
	e, ok := errors.AsType[*format.DataError](err)
	if !ok || e.Row == 0 {
		return err
	}

	left := e.Row
	for row, kind := range r.kinds {
		if kind == upsertRecord {
			left--
		}
		if left == 0 {
			return format.AtRow(err, row)
		}
	}
	return err
}
