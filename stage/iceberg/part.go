//go:build !slim

package iceberg

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/sink/regroup"
)

// part casts rows to the table's types and routes them to their partitions.
type part struct {
	*layout
	*regroup.Part
	casters []*columnar.Caster
	cast    columnar.Batch // the current batch in the stored types
	targets []int32        // the partition of each of its rows
}

func (p *part) Encode(b *columnar.Batch) error {
	if b.Rows == 0 {
		return nil
	}
	if err := p.convert(b); err != nil {
		return err
	}
	if err := p.route(); err != nil {
		return err
	}
	return p.Add(&p.cast, p.targets)
}

// convert casts a batch to the table's types, and stores the result in p.cast.
func (p *part) convert(b *columnar.Batch) error {
	for i := len(p.casters); i < len(p.source); i++ {
		caster, err := columnar.NewCaster(p.source[i], p.stored.Columns[i])
		if err != nil {
			return err
		}
		p.casters = append(p.casters, caster)
		p.cast.Columns = append(p.cast.Columns, columnar.Vector{})
	}

	p.cast.Rows = b.Rows
	p.cast.Data = slices.Clip(b.Data) // other sinks share b, so appending must copy
	for i, caster := range p.casters {
		if caster.Copies() {
			p.cast.Columns[i] = b.Columns[i]
			continue
		}
		p.cast.Columns[i].Reset(p.stored.Columns[i].Type)
		err := caster.Cast(&b.Columns[i], &p.cast.Columns[i], &p.cast.Data, func(r columnar.Refused) error {
			return &format.DataError{Offset: format.Unplaced, Row: int64(r.Row) + 1, Column: strings.TrimSuffix(p.source[i].Name+"."+r.Path, "."),
				Value: r.Value, Reason: advice.Plain(string(r.Reason)), Advice: advice.Plain("correct the value, or alter the table's column")}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// route sets p.targets. For an unpartitioned table, one entry stands for all rows.
func (p *part) route() error {
	rows := p.cast.Rows
	n := len(p.partition)
	if n == 0 {
		rows = 1
	}

	next := make([]int, n) // for each field, the index of its column's next non-NULL value
	key := make([]byte, 0, 64)
	p.targets = p.targets[:0]
	for row := range rows {
		key = key[:0]
		for i := range p.partition {
			// Each value is followed by its length plus one, or by 0 for NULL.
			f := &p.partition[i]
			start := len(key)
			length := 0
			if f.column >= 0 && p.cast.Columns[f.column].Valid[row] != 0 {
				key = f.appendValue(key, &p.cast, p.stored.Columns[f.column].Type, next[i])
				length = len(key) - start + 1
				next[i]++
			}
			key = binary.LittleEndian.AppendUint32(key, uint32(length))
		}

		index := p.Index(key)
		if index == maxPartitions {
			return &format.DataError{Offset: format.Unplaced, Row: int64(row) + 1, Advice: advice.Plain("partition the table more coarsely"),
				Reason: advice.Textf("the rows of one row group span more than %d partitions", maxPartitions)}
		}
		p.targets = append(p.targets, index)
	}
	return nil
}

// partitionKey is the inverse of partitionValues.
func partitionKey(values [][]byte) string {
	var key []byte
	for _, value := range values {
		length := 0
		if value != nil {
			length = len(value) + 1
		}
		key = binary.LittleEndian.AppendUint32(append(key, value...), uint32(length))
	}
	return string(key)
}

// partitionValues returns the serialized values in a key that route made. nil is NULL.
func partitionValues(key string) (values [][]byte) {
	for rest := []byte(key); len(rest) > 0; {
		length := int(binary.LittleEndian.Uint32(rest[len(rest)-4:])) - 1
		rest = rest[:len(rest)-4]
		var value []byte
		if length >= 0 {
			rest, value = rest[:len(rest)-length], slices.Clip(rest[len(rest)-length:])
		}
		values = append(values, value)
	}
	slices.Reverse(values)
	return values
}
