package upsert

import (
	"context"
	"hash/maphash"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/table/changecolumn"
	"github.com/clinkctl/clinkctl/internal/table/multiset"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// ScannedTable is a table that can be read whole, but neither looks up keys nor keeps them unique.
type ScannedTable interface {
	// Column returns the table's column that stores the named source column.
	Column(name string) (columnar.Column, error)
	// Scan visits all rows, in bounded memory. The batches have the given columns, which are results
	// of Column.
	Scan(ctx context.Context, columns []columnar.Column, visit func(*columnar.Batch) error) error
}

// scanComparison implements stage.Comparison, and is its own stage.Writer. It reduces each row of
// the table and of the source to a tally, which has a count and a digest of the values, and adds the
// tallies up by key. Without a primary key, a row's digest is its key.
type scanComparison struct {
	schema            []columnar.Column // the source's columns
	stored            []columnar.Column // the table's columns: the key, and then the compared values
	sources           []int             // the index in schema of each of stored
	keys              int               // the number of key columns
	rowKind, sequence int               // the indexes of these columns in schema, or -1

	seed         maphash.Seed // for the digests of rows
	tallies      *netter
	settingAside bool // all further rows are pending changes, whose keys are not compared
}

// CompareScanned does the work of stage.TableComparer for a ScannedTable. It reads the table, and
// returns a comparison to which the caller writes the rows that the table should have. Of the
// settings, it uses only PrimaryKey and Changes.
func CompareScanned(
	ctx context.Context, table ScannedTable, s Settings, schema *columnar.Schema, ignored []string,
) (stage.Comparison, error) {
	source, err := s.Source(schema)
	if err != nil {
		return nil, err
	}

	names := slices.Clone(s.PrimaryKey)
	for _, column := range source.Columns {
		if !slices.Contains(s.PrimaryKey, column.Name) && !slices.Contains(ignored, column.Name) {
			names = append(names, column.Name)
		}
	}

	numbers := columnar.Numbers(schema.Columns)
	c := &scanComparison{
		schema:   schema.Columns,
		keys:     len(s.PrimaryKey),
		rowKind:  slices.IndexFunc(schema.Columns, isRowKind),
		sequence: -1,
		seed:     maphash.MakeSeed(),
		tallies:  &netter{buffer: &buffer{combine: addTally}, maxRows: maxBatchRows},
	}
	if s.Changes {
		c.sequence = numbers[changecolumn.Sequence]
	}

	for _, name := range names {
		column, err := table.Column(name)
		if err != nil {
			return nil, err
		}
		c.stored = append(c.stored, column)
		c.sources = append(c.sources, numbers[name])
	}

	// Tally the table's rows.
	p := &tallyPart{comparison: c}
	err = table.Scan(ctx, c.stored, func(b *columnar.Batch) error {
		p.out.reset()
		if err := p.addRows(b, slices.Repeat([]rowRole{storedRow}, b.Rows)); err != nil {
			return err
		}
		return c.Append(ctx, p)
	})
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// Open implements stage.Stager. The comparison itself is the writer of every artifact.
func (c *scanComparison) Open(context.Context, runstate.Artifact, *columnar.Schema) (stage.Writer, error) {
	return c, nil
}

func (c *scanComparison) NewPart() format.Part          { return &tallyPart{comparison: c} }
func (c *scanComparison) Size() int64                   { return 0 }
func (c *scanComparison) Discard(context.Context) error { return nil }
func (c *scanComparison) SetAside()                     { c.settingAside = true }
func (c *scanComparison) Close()                        { c.tallies.close() }

// Append implements stage.Writer. It adds a part's tallies to those of their keys.
func (c *scanComparison) Append(ctx context.Context, p format.Part) error {
	for _, op := range p.(*tallyPart).out.ops {
		if err := c.tallies.put(op); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// Prepare implements stage.Writer. Nothing is staged, so the handle is empty.
func (c *scanComparison) Prepare(context.Context) (runstate.Handle, error) {
	return runstate.Handle{}, nil
}

// Result implements stage.Comparison. It counts each key as equal, missing from the table,
// altered (other values, or stored more than once), undeleted (stored although the source deletes
// it), unexpected (not in the source), or set aside because it has a pending change. Without a
// primary key, it counts rows, and an altered row shows as one missing and one unexpected row.
func (c *scanComparison) Result(ctx context.Context) (diff stage.TableDiff, _ error) {
	err := c.tallies.drain(ctx, func(op Op) error {
		if c.keys == 0 {
			tally(op.Values).judgeRows(&diff)
		} else {
			tally(op.Values).judgeKey(op.Key, &diff)
		}
		return nil
	})
	return diff, err
}

// tallyPart encodes rows as operations whose values are tallies.
type tallyPart struct {
	comparison *scanComparison
	cast       columnar.Batch // the current batch, converted to the table's types
	out        buffer
}

func (p *tallyPart) End() error  { return nil }
func (p *tallyPart) Size() int64 { return int64(p.out.bytes) }

// Encode implements format.Part. It tallies source rows, after converting them to the table's types
// so that equal values have equal digests.
func (p *tallyPart) Encode(b *columnar.Batch) error {
	roles, err := p.comparison.rolesOf(b)
	if err != nil {
		return err
	}
	if err := p.convert(b, roles); err != nil {
		return err
	}
	return p.addRows(&p.cast, roles)
}

// rolesOf says for each source row whether the table should have it, should not have its key, or has
// yet to receive it.
func (c *scanComparison) rolesOf(b *columnar.Batch) ([]rowRole, error) {
	roles := slices.Repeat([]rowRole{expectedRow}, b.Rows)
	if c.rowKind >= 0 {
		kinds := columnar.NewCursor(&b.Columns[c.rowKind], c.schema[c.rowKind].Type)
		for row := range roles {
			change, bad := stage.NextChange(b, kinds)
			if bad != nil {
				return nil, format.AtRow(bad, row)
			}
			if change != stage.Upsert {
				roles[row] = deletedRow
			}
		}
	}

	// Of captured changes, only the copy of the table is expected. The other rows are pending.
	for row := range roles {
		isChange := c.sequence >= 0 && b.Columns[c.sequence].I64[row] != changecolumn.Copied
		if c.settingAside || isChange {
			roles[row] = pendingRow
		}
	}
	return roles, nil
}

// convert sets p.cast to the compared columns, in the table's types.
func (p *tallyPart) convert(b *columnar.Batch, roles []rowRole) error {
	c := p.comparison
	p.cast.Reset(c.stored)
	p.cast.Rows, p.cast.Data = b.Rows, slices.Clip(b.Data) // other sinks share b, so appending must copy

	for i, to := range columnar.Nullable(c.stored) {
		caster, err := columnar.NewCaster(c.schema[c.sources[i]], to)
		if err != nil {
			return badRow(err, to.Name)
		}
		err = caster.Cast(&b.Columns[c.sources[i]], &p.cast.Columns[i], &p.cast.Data, func(r columnar.Refused) error {
			// Of a deleted or pending row, only the key matters.
			if i >= c.keys && roles[r.Row] != expectedRow {
				return nil
			}
			return format.AtRow(badRow(BadValue([]byte(r.Value), "%s", r.Reason), to.Name), r.Row)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// addRows adds a key and a tally to p.out for each row of b, which has the table's compared columns.
// roles has the role of each row.
func (p *tallyPart) addRows(b *columnar.Batch, roles []rowRole) (err error) {
	c := p.comparison
	cursors := make([]columnar.Cursor, len(c.stored))
	for i, column := range c.stored {
		cursors[i].Reset(&b.Columns[i], column.Type)
	}

	var key, values []byte
	t := make(tally, tallyBytes)
	for _, role := range roles {
		key, values = key[:0], values[:0]
		for i := range cursors {
			if i >= c.keys {
				values = multiset.AppendValue(values, b, &cursors[i])
			} else if key, err = appendKeyField(key, b, &cursors[i]); err != nil {
				return badRow(err, c.stored[i].Name)
			}
		}

		t.set(role, maphash.Bytes(c.seed, values))
		if c.keys == 0 {
			key = append(key, t.digest(role)...)
		}
		p.out.add(Op{Key: key, Values: Tuple(t)})
	}
	return nil
}

// appendKeyField appends the cursor's next value to a key, as text. It accepts NULL, which another
// writer may have stored in the table.
func appendKeyField(key Tuple, b *columnar.Batch, c *columnar.Cursor) (Tuple, error) {
	if c.IsNull() {
		c.Skip()
		return key.Append(nil), nil
	}

	data, err := AppendText(append(key, 0), b, c)
	if err != nil {
		return nil, err
	}
	return endField(data, len(key)), nil
}
