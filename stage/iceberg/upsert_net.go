//go:build !slim

package iceberg

import (
	"context"
	"encoding/binary"

	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// rowRange is the rows [next, end) of a run's data files, which are numbered through all of them.
type rowRange struct{ next, end uint64 }

// truncates returns the number of the run's truncates.
func (c *upsertCommit) truncates() (n int) {
	for _, a := range c.artifacts {
		n += a.Keys.Truncates
	}
	return n
}

// eachChange visits the run's changes after its last truncate. An upsert's Values are the number of its
// row, as a uvarint.
func (c *upsertCommit) eachChange(ctx context.Context, visit func(upsert.Op) error) error {
	var rows uint64
	var number []byte
	truncates := c.truncates()
	for _, a := range c.artifacts {
		// Number the rows of the data files, and group the files by partition.
		partitions := map[string][]rowRange{}
		for _, f := range a.Files {
			key := partitionKey(f.Partition)
			partitions[key] = append(partitions[key], rowRange{rows, rows + uint64(f.Rows)})
			rows += uint64(f.Rows)
		}

		// Each upsert record stands for the next row of its partition.
		var files []rowRange // of the current partition
		err := c.readKeyFile(ctx, a, func(kind byte, value []byte) error {
			op := upsert.Op{Key: value, Delete: kind != upsertRecord}
			switch kind {
			case partitionRecord:
				files = partitions[string(value)]
				return nil
			case truncateRecord:
				truncates--
				return nil
			case upsertRecord:
				for len(files) > 0 && files[0].next == files[0].end {
					files = files[1:]
				}
				if len(files) == 0 {
					return a.damagedKeys()
				}
				number = binary.AppendUvarint(number[:0], files[0].next)
				op.Values = number
				files[0].next++
			}

			if truncates > 0 {
				return nil
			}
			return visit(op)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// net finds the run's own rows that its later changes replace, and sets c.replacedRows and c.counts.
func (c *upsertCommit) net(ctx context.Context) (err error) {
	// Every change counts as netted, which means replaced by a later one, until keep receives it.
	var counts stage.Changes
	for _, a := range c.artifacts {
		counts.Netted += a.Keys.Rows
	}

	live := make([]byte, counts.Netted/8+1) // a bit for each row
	keep := func(op upsert.Op) error {
		counts.Netted--
		if op.Delete {
			counts.Deletes++
			return nil
		}
		counts.Upserts++
		row, _ := binary.Uvarint(op.Values)
		live[row/8] |= 1 << (row % 8)
		return nil
	}

	if len(c.artifacts[0].Keys.Fields) == 0 { // without a key, no change replaces another
		err = c.eachChange(ctx, keep)
	} else {
		err = upsert.LastOfEachKey(ctx, c.tempDir, func(put func(upsert.Op) error) error { return c.eachChange(ctx, put) }, keep)
	}
	if err != nil {
		return err
	}

	c.counts = counts
	c.replacedRows = map[string]*positions{}
	row := 0
	for _, f := range c.dataFiles() {
		replaced := newPositions()
		for position := range uint64(f.Rows) {
			if live[row/8]&(1<<(row%8)) == 0 {
				replaced.Set(position)
			}
			row++
		}
		c.replacedRows[f.location()] = replaced
	}
	return nil
}
