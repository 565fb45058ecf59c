package mysql

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
	"github.com/clinkctl/clinkctl/stage"
)

// layout says how to read a table's logged rows. It is built from a table map event, which precedes
// the rows of each statement and describes their columns.
type layout struct {
	name    tablename.Name
	event   []byte // the table map event, without its header and checksum
	columns []string
	parent  parentLayout // the columns that foreign keys refer to

	// These are nil for a table that is only the parent of foreign keys.
	table    *followed
	rows     *changerows.Layout
	formats  []formatFunc      // nil for an unused column
	old, new []changerows.Cell // reused buffers for the previous and the current row
}

// mapTable handles a table map event, whose bytes are raw. If the table's rows matter to the job, it
// stores their layout under the ID by which the following events refer to the table.
func (d *decoding) mapTable(ctx context.Context, e *replication.TableMapEvent, raw []byte) {
	name := d.log.server.fold(tablename.Name{Schema: string(e.Schema), Table: string(e.Table)})
	if !slices.Contains(d.touched, name) {
		d.touched = append(d.touched, name)
	}

	d.mapped[e.TableID] = nil
	if d.followed[name] == nil && !d.parents[name] {
		return
	}
	if len(e.ColumnName) == 0 {
		d.suspect(name, "the log lacks the names of its columns, because binlog_row_metadata was not FULL")
		return
	}

	// Reuse the table's layout as long as the event stays the same.
	raw = raw[replication.EventHeaderSize : len(raw)-replication.BinlogChecksumLength]
	if l := d.layouts[name]; l == nil || !bytes.Equal(l.event, raw) {
		d.layouts[name] = d.newLayout(ctx, name, e)
		d.layouts[name].event = bytes.Clone(raw)
	}
	d.mapped[e.TableID] = d.layouts[name]

	// This modifies the event's types, so it must follow newLayout.
	requestRaw(e)
}

// newLayout builds the layout for a table map event, with a format for each column that the job
// uses.
func (d *decoding) newLayout(ctx context.Context, name tablename.Name, e *replication.TableMapEvent) *layout {
	l := &layout{name: name, columns: e.ColumnNameString(), parent: d.newParentLayout(ctx, name, e)}
	t := d.followed[name]
	if t == nil {
		return l
	}

	l.columns = t.presentNames(l.columns)
	n := len(l.columns)
	l.table = t
	l.rows = changerows.NewLayout(t.Captured, l.columns)
	l.formats = make([]formatFunc, n)
	l.old, l.new = make([]changerows.Cell, n), make([]changerows.Cell, n)

	for i, column := range l.columns {
		if state, exists := t.state.column(column); exists && l.rows.Uses(i) {
			l.formats[i] = formatOf(e, i, state.Type, d.log.toUTF8(ctx, state.Collation))
		}
	}
	return l
}

// change reports the rows of an event to the builder, after repeating any unlogged actions of
// foreign keys on their children. The rows of an update alternate between before and after images.
func (d *decoding) change(ctx context.Context, l *layout, e *replication.RowsEvent) error {
	kind := e.Type()
	if len(e.Rows) == 0 || slices.ContainsFunc(e.SkippedColumns, func(skipped []int) bool { return len(skipped) > 0 }) {
		d.suspect(l.name, "the log does not have its whole rows, as when a session has another binlog_row_image or binlog_row_value_options")
		return nil
	}

	keys, err := d.actingRows(l, e)
	if err != nil {
		return fmt.Errorf("table %s: the log at %s: %w", l.name.Table, d.stream.at, err)
	}
	if kind == replication.EnumRowsEventTypeDelete {
		err = d.cascades.Deleted(ctx, l.name, keys)
	}

	for i := 0; i < len(e.Rows) && err == nil; i++ {
		isAfter := kind == replication.EnumRowsEventTypeUpdate && i%2 == 1
		if isAfter && keys != nil {
			err = d.cascades.Updated(ctx, l.name, keys[i-1], keys[i])
		}
		err = cmp.Or(err, d.addRow(l, kind, e.Rows[i], isAfter))
	}
	return err
}

// addRow converts a logged row to text and reports it to the builder. isAfter marks the after image
// of an update. A before image is only kept for the next call.
func (d *decoding) addRow(l *layout, kind replication.EnumRowsEventType, values []any, isAfter bool) error {
	// Skip a table that is only a parent, or that needs a copy anyway. The logged types of the
	// latter may not match its formats.
	if l.rows == nil || d.rows.HasDiverged(l.table.Captured) {
		return nil
	}

	l.old, l.new = l.new, l.old
	if err := l.format(values); err != nil {
		return d.explainValue(l, err)
	}

	switch {
	case kind == replication.EnumRowsEventTypeInsert:
		d.rows.Insert(l.rows, l.new)
	case kind == replication.EnumRowsEventTypeDelete:
		d.rows.Delete(l.rows, l.new)
	case isAfter:
		d.rows.Update(l.rows, l.old, l.new)
	}
	return nil
}

// explainValue adds the table and the log's place to an error from decoding a value. Damaged JSON is
// a permanent error, because the next attempt would meet it again. Others may be temporary, since
// converting a character set needs the server.
func (d *decoding) explainValue(l *layout, err error) error {
	err = l.table.Problem("the log at %s: %w", d.stream.at, err)
	if errors.Is(err, errDamagedJSON) {
		return stage.Refuse(err)
	}
	return err
}

// format converts a row's values to text, and puts them in l.new.
func (l *layout) format(values []any) (err error) {
	for i, format := range l.formats {
		c := &l.new[i]
		c.Kind, c.Text = changerows.Null, c.Text[:0]
		if format == nil || values[i] == nil {
			continue
		}

		c.Kind = changerows.Present
		c.Text, err = format(c.Text, values[i])
		if err != nil {
			return fmt.Errorf("column %s: %w", l.columns[i], err)
		}
	}
	return nil
}
