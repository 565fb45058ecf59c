//go:build !slim

package iceberg

import (
	"context"
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/columnar"
)

// liveRows passes the rows of t's current snapshot to each, without the deleted ones. fields are
// top-level columns of the current schema, and have the types of columnOf. each may keep a batch's
// Data, but not its vectors.
func liveRows(ctx context.Context, t *table.Table, fields []iceberg.NestedField, each func(*columnar.Batch) error) error {
	tasks, err := fileTasks(ctx, t)
	if err != nil {
		return err
	}
	for _, task := range tasks {
		if err := taskRows(ctx, t, task, fields, each); err != nil {
			return err
		}
	}
	return nil
}

// fileTasks returns each data file of the current snapshot once, with the deletes that apply to it.
func fileTasks(ctx context.Context, t *table.Table) (tasks []table.FileScanTask, _ error) {
	splits, err := t.Scan().PlanFiles(ctx)
	if err != nil {
		return nil, fmt.Errorf("list the table's files: %w", err)
	}

	// The library splits a large file into several tasks. Keep only the first, and extend it to the whole
	// file. If the table lists a file twice, that split comes twice, and so do the file's rows.
	firstSplit := map[string]int64{}
	for _, task := range splits {
		if start, seen := firstSplit[task.File.FilePath()]; !seen || start == task.Start {
			firstSplit[task.File.FilePath()] = task.Start
			task.Start = 0
			task.Length = task.File.FileSizeBytes()
			tasks = append(tasks, task)
		}
	}
	return tasks, nil
}

// taskRows is liveRows for one data file. It holds one row group and the file's deletes in memory.
func taskRows(ctx context.Context, t *table.Table, task table.FileScanTask, fields []iceberg.NestedField, each func(*columnar.Batch) error) error {
	columns, err := readableColumns(fields)
	if err != nil {
		return err
	}

	// Limit a batch to about 1 MiB of the file.
	rowBytes := 1 + task.File.FileSizeBytes()/max(1, task.File.Count())
	batchRows := min(4096, 1+(1<<20)/rowBytes)
	scan := t.Scan(table.WithSelectedFields(fieldNames(fields)...), table.WithMaxConcurrency(1), table.WithArrowBatchSize(int(batchRows)))
	_, records, err := scan.ReadTasks(ctx, []table.FileScanTask{task})
	if err != nil {
		return fmt.Errorf("read %s: %w", task.File.FilePath(), err)
	}

	var b columnar.Batch
	for record, err := range records {
		if err == nil {
			err = fillBatch(&b, columns, record)
			record.Release()
		}
		if err != nil {
			return fmt.Errorf("read %s: %w", task.File.FilePath(), err)
		}

		if b.Rows == 0 {
			continue
		}
		if err := each(&b); err != nil {
			return err
		}
	}
	return ctx.Err() // a cancelled scan may just end
}

func readableColumns(fields []iceberg.NestedField) (columns []columnar.Column, _ error) {
	for _, f := range fields {
		c, err := columnOf(f)
		if err != nil {
			return nil, fmt.Errorf("column %q has type %s, which clinkctl cannot read", f.Name, f.Type)
		}
		columns = append(columns, c)
	}
	return columns, nil
}

func fillBatch(b *columnar.Batch, columns []columnar.Column, record arrow.RecordBatch) error {
	b.Reset(columns)
	b.Rows = int(record.NumRows())
	b.Data = make([]byte, 0, len(b.Data)) // the consumer may have kept the previous batch's Data
	for i, c := range columns {
		found := record.Schema().FieldIndices(c.Name)
		if len(found) != 1 {
			return fmt.Errorf("the scan lacks column %q", c.Name)
		}
		if err := appendArrow(b, &b.Columns[i], c.Type, record.Column(found[0]), 0, b.Rows); err != nil {
			return fmt.Errorf("column %q: %w", c.Name, err)
		}
	}
	return nil
}

// appendArrow appends the rows [from, to) of an array to v, a vector of b.
func appendArrow(b *columnar.Batch, v *columnar.Vector, t columnar.Type, values arrow.Array, from, to int) error {
	if extension, ok := values.(array.ExtensionArray); ok {
		values = extension.Storage()
	}

	for row := from; row < to; row++ {
		if values.IsNull(row) {
			v.Null()
			continue
		}

		v.Valid = append(v.Valid, 1)
		start := len(b.Data)
		switch a := values.(type) {
		case *array.Boolean:
			v.Bool = append(v.Bool, a.Value(row))
		case *array.Int32:
			v.I32 = append(v.I32, a.Value(row))
		case *array.Date32:
			v.I32 = append(v.I32, int32(a.Value(row)))
		case *array.Int64:
			v.I64 = append(v.I64, a.Value(row))
		case *array.Time64:
			v.I64 = append(v.I64, int64(a.Value(row)))
		case *array.Timestamp:
			v.I64 = append(v.I64, int64(a.Value(row)))
		case *array.Float32:
			v.F32 = append(v.F32, a.Value(row))
		case *array.Float64:
			v.F64 = append(v.F64, a.Value(row))
		case *array.Decimal128:
			n := a.Value(row)
			if t.Precision <= columnar.Narrow {
				v.I64 = append(v.I64, int64(n.LowBits()))
			} else {
				v.I128 = append(v.I128, columnar.Int128{Hi: n.HighBits(), Lo: n.LowBits()})
			}
		case *array.FixedSizeBinary: // a UUID
			v.I128 = append(v.I128, columnar.Int128OfBytes([16]byte(a.Value(row))))
		case interface{ Value(int) string }:
			b.Data = append(b.Data, a.Value(row)...)
		case interface{ Value(int) []byte }:
			b.Data = append(b.Data, a.Value(row)...)
		case array.ListLike:
			first, end := a.ValueOffsets(row)
			v.Len = append(v.Len, uint32(end-first))
			if err := appendArrow(b, &v.Kids[0], t.Fields[0].Type, a.ListValues(), int(first), int(end)); err != nil {
				return err
			}
		case *array.Struct:
			for i, f := range t.Fields {
				if err := appendArrow(b, &v.Kids[i], f.Type, a.Field(i), row, row+1); err != nil {
					return err
				}
			}
		default:
			return fmt.Errorf("cannot read %s as %s", values.DataType(), t)
		}

		if t.Kind.Spans() {
			v.Str = append(v.Str, columnar.Span{Off: uint32(start), Len: uint32(len(b.Data) - start)})
		}
	}
	return nil
}
