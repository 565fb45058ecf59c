package task

import (
	"bytes"
	"encoding/binary"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/sink/regroup"
	"github.com/clinkctl/clinkctl/runstate"
)

// maxPartitionsPerPart catches a partition column with nearly unique values.
const maxPartitionsPerPart = 10_000

// lengthBytes is the size of the length that precedes each value in partitionedPart.values.
const lengthBytes = 4

// partitionedPart routes rows to their partitions, whose keys are directories.
type partitionedPart struct {
	*regroup.Part
	to      *partitioned
	places  map[string]int32  // caches the partition index for each content of values
	cursors []columnar.Cursor // one for each partition column
	rows    []int32           // partition index of each row of the current batch

	// values and previous hold the partition columns of the current and the previous row. Each
	// column is a little-endian uint32 length followed by the value's text.
	values, previous []byte
}

// Encode adds each row of b to its partition, with only the columns that are stored in the files.
func (d *partitionedPart) Encode(b *columnar.Batch) error {
	if err := d.assign(b); err != nil {
		return err
	}

	written := columnar.Batch{Rows: b.Rows, Data: b.Data}
	for _, c := range d.to.Written {
		written.Columns = append(written.Columns, b.Columns[c])
	}
	return d.Add(&written, d.rows)
}

// assign sets d.rows to the partition index of each row of a non-empty batch. It looks a partition
// up only if the row's values differ from those of the row before.
func (d *partitionedPart) assign(b *columnar.Batch) error {
	for i, c := range d.to.By {
		d.cursors[i].Reset(&b.Columns[c], d.to.Columns[c].Type)
	}

	d.rows = d.rows[:0]
	place := int32(0)
	for row := range b.Rows {
		err := d.next(b)
		if err == nil && (row == 0 || !bytes.Equal(d.values, d.previous)) {
			place, err = d.place()
		}
		if err != nil {
			return format.AtRow(err, row)
		}
		d.rows = append(d.rows, place)
	}
	return nil
}

// next reads the next row's partition values into d.values, and keeps the old ones in d.previous.
func (d *partitionedPart) next(b *columnar.Batch) (err error) {
	values := d.previous[:0]
	for i := range d.cursors {
		start := len(values)
		values = append(values, 0, 0, 0, 0) // room for the length
		values, err = d.to.Fields[i].AppendValue(values, b, &d.cursors[i])
		if err != nil {
			return &format.DataError{Offset: format.Unplaced, Column: d.to.Columns[d.to.By[i]].Name, Reason: advice.Textf("a value %s", err.Error())}
		}
		binary.LittleEndian.PutUint32(values[start:], uint32(len(values)-start-lengthBytes))
	}

	d.values, d.previous = values, d.values
	return nil
}

// place returns the index of the current row's partition.
func (d *partitionedPart) place() (int32, error) {
	if place, ok := d.places[string(d.values)]; ok {
		return place, nil
	}

	// These values are new, so build their directory, such as "year=2024/country=NL".
	var folder []byte
	rest := d.values
	for i, field := range d.to.Fields {
		length := binary.LittleEndian.Uint32(rest)
		value := rest[lengthBytes:][:length]
		rest = rest[lengthBytes+len(value):]

		if i > 0 {
			folder = append(folder, '/')
		}
		folder = runstate.AppendFolder(folder, field.Name, value)
		if len(folder) > runstate.MaxFolder {
			return 0, &format.DataError{Offset: format.Unplaced, Column: field.Name, Value: string(value), Advice: advice.Plain("partition by another column"),
				Reason: advice.Textf("makes the partition path longer than %d bytes", runstate.MaxFolder)}
		}
	}

	place := d.Index(folder)
	if place == maxPartitionsPerPart {
		return 0, &format.DataError{Offset: format.Unplaced, Value: string(folder), Advice: advice.Plain("partition by a column with fewer distinct values"),
			Reason: advice.Textf("exceeds the limit of %d partitions in one batch of rows", maxPartitionsPerPart)}
	}

	d.places[string(d.values)] = place
	return place, nil
}
